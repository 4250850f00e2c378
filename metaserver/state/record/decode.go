package record

import "github.com/ashlar/ashlar/metaserver/state/record/internal/levels"

// UnmarshalAtLevel decodes a log entry as the release that introduced the given feature level would: in that release's
// commands, it ignores every field that the release does not know.
//
// An older release copies unknown fields from a request into the log unchecked. Their field numbers may have been
// assigned since, so UnmarshalVT would use them, or fail on them. The fields of Command itself, and commands that no
// earlier release has, are kept: only a leader that knows them writes them.
func (e *Entry) UnmarshalAtLevel(data []byte, level uint32) error {
	return e.UnmarshalVT(levels.RemoveUnknown(data, level))
}
