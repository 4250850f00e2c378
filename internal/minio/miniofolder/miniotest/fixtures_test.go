package miniotest

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"
)

func TestWriteFixtures(t *testing.T) {
	if os.Getenv("UPDATE") == "" {
		t.Skip("UPDATE=1 writes the fixtures again")
	}
	releases := Releases(t)
	for name, c := range map[string]Config{
		"one-drive":   {Program: releases[0], Compress: true, KMS: true},
		"four-drives": {Program: releases[0], Compress: true, Drives: 4},
		"two-pools":   {Program: releases[1], Compress: true, Drives: 4, Pools: 2, KMS: true},
	} {
		t.Run(name, func(t *testing.T) {
			s := Start(t, c)
			s.WriteHistory(1, 0)
			seen, err := json.Marshal(Observe(t, s.URL, RootUser, RootPassword))
			check(t, err)
			check(t, os.WriteFile(filepath.Join(s.home, seenFile), seen, 0o600))
			check(t, os.WriteFile(filepath.Join(s.home, IdentitiesFile), s.ExportIdentities(), 0o600))
			s.Stop()
			archive, err := filepath.Abs(filepath.Join("testdata", name+".tar.gz"))
			check(t, err)
			args := []string{"-czf", archive, "--sort=name", "--numeric-owner", "--exclude=.trash/*", seenFile, IdentitiesFile}
			for _, folder := range s.Folders {
				args = append(args, filepath.Base(folder))
			}
			s.run("tar", args...)
		})
	}
}
