package replicate

// With Compare, both the comparison and the feed bring the deletion.
func testDeletesCountOnce(s *sites, purges bool) {
	remove := func(name, id string) {
		if purges {
			s.deleteByID(s.source, name, id)
		} else {
			s.must(s.source.Delete(s.Context(), s.bucket, name))
		}
	}
	s.replicate(Config{})
	for _, compares := range []bool{false, true} {
		copied := s.put(s.source, "copied", "content")
		s.replicate(Config{})
		remove(copied.Name, copied.VersionID)
		fleeting := s.put(s.source, "never copied", "content")
		remove(fleeting.Name, fleeting.VersionID)
		for _, isDry := range []bool{true, false} {
			cfg := Config{Compare: compares, DryRun: isDry, Purge: purges}
			if r := s.replicate(cfg); r.Deletes != 1 {
				s.Errorf("with Compare %v and DryRun %v, one deletion counts as %d", compares, isDry, r.Deletes)
			}
		}
		s.requireEqual()
	}
}
