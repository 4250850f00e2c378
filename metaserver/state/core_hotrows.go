package state

// hotRows is a table with a cache for the rows that most commands read: those of client sessions, buckets, their usage,
// feeds, timelines and senders. So a commit finds them without a search in the table's files.
//
// The cache is always right, because only the machine writes the table, and it does so
// through hotRows. The cache has two parts. New rows go to recent. When recent is full, it
// replaces before, and the rows that were only in before leave the cache.
type hotRows struct {
	Table
	recent, before map[string]hotRow
}

// hotRow is a cached result of the table. ok is false if the table has no such row.
type hotRow struct {
	value []byte
	ok    bool
}

// maxHotRows bounds the rows in each part of the cache, which then takes about 1 MiB.
const maxHotRows = 4096

func isHot(key []byte) bool {
	return key[0] == tableSessions || key[0] == tableBuckets || key[0] == tableUsage || key[0] == tableFeeds || key[0] == tableTimelines ||
		key[0] == tableOwnerUsage || key[0] == tableSenders
}

// Get implements Reader.
func (h *hotRows) Get(key []byte) ([]byte, bool, error) {
	if !isHot(key) {
		return h.Table.Get(key)
	}
	if row, known := h.recent[string(key)]; known {
		return row.value, row.ok, nil
	}
	row, known := h.before[string(key)]
	if !known {
		var err error
		if row.value, row.ok, err = h.Table.Get(key); err != nil {
			return nil, false, err
		}
	}
	h.remember(key, row)
	return row.value, row.ok, nil
}

// Write implements Table. After an error it empties the cache, because the table may have
// written a part of the batch.
func (h *hotRows) Write(sorted []Mutation) error {
	if err := h.Table.Write(sorted); err != nil {
		h.recent, h.before = nil, nil
		return err
	}
	for i := range sorted {
		switch m := &sorted[i]; {
		case !isHot(m.Key):
		case m.Delete:
			h.remember(m.Key, hotRow{})
		default:
			h.remember(m.Key, hotRow{m.Value, true})
		}
	}
	return nil
}

func (h *hotRows) remember(key []byte, row hotRow) {
	if len(h.recent) >= maxHotRows {
		h.before, h.recent = h.recent, nil
	}
	if h.recent == nil {
		h.recent = map[string]hotRow{}
	}
	h.recent[string(key)] = row
}
