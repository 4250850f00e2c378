package record

// UnmarshalLevel1 decodes an entry as the release of feature level 1 does.
//
// Deprecated: use [Entry.UnmarshalAtLevel].
func (e *Entry) UnmarshalLevel1(data []byte) error { return e.UnmarshalAtLevel(data, 1) }
