package damage

import (
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// kinds are those of pb.Holder, in the order of the table's columns.
var kinds = [...]string{"object", "noncurrent version", "trashed object", "object of a snapshot"}

// NewBackup is the advice for damaged backups of the metadata.
const NewBackup = "`ashlar cluster backup --into-blocks` makes a new one."

// Tally counts objects by bucket and kind. The zero value is empty.
type Tally struct {
	buckets map[string][len(kinds)]uint64
	total   uint64
}

// Add counts an object.
func (t *Tally) Add(h *pb.Holder) {
	if t.buckets == nil {
		t.buckets = map[string][len(kinds)]uint64{}
	}
	counts := t.buckets[h.GetBucket()]
	counts[max(0, slices.Index(kinds[:], h.GetKind()))]++
	t.buckets[h.GetBucket()] = counts
	t.total++
}

// Total returns how many objects were added.
func (t *Tally) Total() uint64 { return t.total }

// Text returns the total, as in "3 objects".
func (t *Tally) Text() string {
	if t.total == 1 {
		return "1 object"
	}
	return fmt.Sprintf("%d objects", t.total)
}

// String returns a table with a line for each bucket.
func (t *Tally) String() string {
	var text strings.Builder
	w := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	fmt.Fprint(w, "BUCKET\tCURRENT\tNONCURRENT\tIN TRASH\tIN SNAPSHOTS")
	for _, bucket := range slices.Sorted(maps.Keys(t.buckets)) {
		c := t.buckets[bucket]
		fmt.Fprintf(w, "\n%s\t%d\t%d\t%d\t%d", bucket, c[0], c[1], c[2], c[3])
	}
	_ = w.Flush() // a Builder takes everything
	return text.String()
}

// Count tallies the damaged and the unreachable objects in a listing.
type Count struct {
	// Damaged objects have a lost block. Unreachable ones have none, but an unreachable block.
	Damaged, Unreachable Tally
	// DamagedBackups and UnreachableBackups count the parts of the backups of the metadata, which are nobody's objects. A
	// part can be in both.
	DamagedBackups, UnreachableBackups uint64
}

// Add counts an object.
func (c *Count) Add(h *pb.Holder) {
	isDamaged := h.GetUnreachableReferences() < h.GetReferences()
	switch {
	case h.GetBucket() == protocol.BackupBucket:
		c.UnreachableBackups += min(h.GetUnreachableReferences(), 1)
		if isDamaged {
			c.DamagedBackups++
		}
	case isDamaged:
		c.Damaged.Add(h)
	default:
		c.Unreachable.Add(h)
	}
}

// CountAll counts the objects of a listing.
func CountAll(objects iter.Seq2[*pb.Holder, error]) (c Count, err error) {
	for h, err := range objects {
		if err != nil {
			return c, err
		}
		c.Add(h)
	}
	return c, nil
}

// Cost describes the damage that removing the nodes in Query.Without would cause. what is the subject of the sentence,
// such as "Removing node 3".
func (c *Count) Cost(what string) string {
	text := what + " damages no object."
	if c.Damaged.Total() > 0 {
		text = fmt.Sprintf("%s damages %s:\n\n%s", what, c.Damaged.Text(), &c.Damaged)
	}
	if c.Unreachable.Total() > 0 {
		text += fmt.Sprintf("\n\nOther nodes or disks do not respond. If they are lost too, that damages another %s:\n\n%s",
			c.Unreachable.Text(), &c.Unreachable)
	}
	switch {
	case c.DamagedBackups > 0:
		text += "\n\nIt damages the backups of the metadata. " + NewBackup
	case c.UnreachableBackups > 0:
		text += "\n\nIt damages the backups of the metadata, if the other nodes or disks that do not respond are lost too. " + NewBackup
	}
	return text
}
