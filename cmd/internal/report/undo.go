package report

import (
	"fmt"
	"strings"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/text"
)

// Undone is the last line of `ashlar undo -o json`.
type Undone struct {
	Restored
	client.UndoJob
}

// Summary counts the objects of an undo.
func (u Undone) Summary() string {
	return fmt.Sprintf("%s restored (%s), %d deleted, %d changed by others since", text.Count(u.Restored.Restored, "object"), text.Size(u.Bytes), u.Deleted, u.Stayed) +
		u.describeNoncurrent()
}

// SenderText names a sender with its ids, which tell apart keys that have had the same name.
func SenderText(s client.Sender) string {
	words := make([]string, len(s))
	for i, n := range s {
		words[i] = client.Sender{n}.String()
		if n.ID != "" && n.Name != "" && n.ID != n.Name {
			words[i] += " (" + n.ID + ")"
		}
	}
	return text.SafeName(strings.Join(words, ", "))
}
