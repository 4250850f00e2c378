package replicate

import (
	"context"
	"fmt"
	"hash/fnv"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// A bucket has these cursors at the target:
//
//	replicate     the head, a pb.Replica: the pass, and a checkpoint that all lanes have reached
//	replicate/N   a pb.ReplicaLane: how far the names of lane N are beyond the checkpoint

const (
	// laneCount is the number of parallel replication queues per bucket. It and laneOf are part of the stored format
	// (protocol.ReplicaFormat).
	laneCount = 16
	// maxReason is the maximum length, in bytes, of an error message stored in a replication cursor.
	maxReason = 700
	// maxLack and maxNote limit the length of the messages in a replication status report, so that the largest report
	// fits into a stored cursor.
	maxLack = 290
	maxNote = 190
)

func laneOf(name string) int {
	h := fnv.New32a()
	_, _ = h.Write([]byte(name))
	return int(h.Sum32() >> 8 % laneCount)
}

func laneName(i int) string { return protocol.ReplicaCursor + "/" + strconv.Itoa(i) }

// lane is the stored cursor of one of a bucket's parallel replication queues, as this run last saw it. version is zero
// if it has never been stored.
type lane struct {
	name    string
	value   *pb.ReplicaLane
	version client.Version
}

// cursors is the stored replication progress of one bucket. head, the bucket-wide checkpoint, is nil if the bucket was
// never replicated.
type cursors struct {
	bucket      string
	head        *pb.Replica
	headVersion client.Version
	headMoved   time.Time
	lanes       [laneCount]lane
	// lastImport is the metadata version at which `ashlar import` last stored its progress for this bucket, or zero.
	lastImport client.Version
	// isImporting means that an import is unfinished, and may have written after lastImport.
	isImporting bool
}

func readCursors(ctx context.Context, target *client.Client, bucket string) (*cursors, error) {
	list, err := target.Cursors(ctx, bucket)
	if err != nil {
		return nil, err
	}
	return decodeCursors(bucket, list)
}

func decodeCursors(bucket string, list []client.Cursor) (*cursors, error) {
	c, byName := &cursors{bucket: bucket}, map[string]client.Cursor{}
	for _, one := range list {
		byName[one.Name] = one
		c.isImporting = c.isImporting || strings.HasPrefix(one.Name, protocol.UnfinishedImportCursor)
		if strings.HasPrefix(one.Name, protocol.ImportCursor) {
			c.lastImport = c.lastImport.Max(one.Version)
		}
	}
	if head, found := byName[protocol.ReplicaCursor]; found {
		c.head, c.headVersion, c.headMoved = &pb.Replica{}, head.Version, head.Moved
		if err := c.head.UnmarshalVT(head.Value); err != nil || c.head.GetFormat() != protocol.ReplicaFormat {
			return nil, protocol.Errorf(protocol.Unsupported, "the replication of bucket %s has format %d, and this program knows %d; upgrade it",
				bucket, c.head.GetFormat(), protocol.ReplicaFormat)
		}
	}
	for i := range c.lanes {
		stored := byName[laneName(i)]
		c.lanes[i] = lane{name: laneName(i), value: &pb.ReplicaLane{}, version: stored.Version}
		if err := c.lanes[i].value.UnmarshalVT(stored.Value); err != nil {
			return nil, protocol.Errorf(protocol.Corrupt, "cursor %s of bucket %s: %w", laneName(i), bucket, err)
		}
	}
	return c, nil
}

// storeHead stores the bucket's replication checkpoint. It fails with ErrChanged if another run has changed the
// checkpoint since this one read or wrote it.
func (c *cursors) storeHead(ctx context.Context, target *client.Client) error {
	value, err := c.head.MarshalVT()
	if err != nil {
		return err
	}
	version, err := target.MoveCursor(ctx, c.bucket, client.CursorMove{Name: protocol.ReplicaCursor, From: c.headVersion, Value: value})
	if err == nil {
		c.headVersion = version
	}
	return err
}

// countLeftOut counts the changes that were skipped, because of conflicts or failures, since the last full sync began.
func (c *cursors) countLeftOut() (conflicts, failures uint64) {
	for _, l := range c.lanes {
		if l.value.GetPass() == c.head.GetPass() {
			conflicts, failures = conflicts+l.value.GetConflicts(), failures+l.value.GetFailures()
		}
	}
	return conflicts, failures
}

// hasHidden reports whether the source has withheld an attribute of some object version, such as its ACL, since the
// last full sync began.
func (c *cursors) hasHidden() bool {
	return slices.ContainsFunc(c.lanes[:], func(l lane) bool { return l.value.GetPass() == c.head.GetPass() && l.value.GetHidden() > 0 })
}

// move calls commit to advance this replication queue's cursor to next. commit returns the cursor's new version.
func (l *lane) move(next *pb.ReplicaLane, commit func(*client.CursorMove) (client.Version, error)) error {
	move, err := l.prepareMove(next)
	if err != nil {
		return err
	}
	version, err := commit(move)
	if err == nil {
		l.value, l.version = next, version
	}
	return err
}

func (l *lane) prepareMove(next *pb.ReplicaLane) (*client.CursorMove, error) {
	value, err := next.MarshalVT()
	return &client.CursorMove{Name: l.name, From: l.version, Value: value}, err
}

// moveAlone advances this replication queue's cursor without committing any object.
func (l *lane) moveAlone(ctx context.Context, target *client.Client, bucket string, next *pb.ReplicaLane) error {
	return l.move(next, func(m *client.CursorMove) (client.Version, error) { return target.MoveCursor(ctx, bucket, *m) })
}

func reasonOf(err error) string { return shorten(err.Error(), maxReason) }

func shorten(text string, most int) string {
	if len(text) > most {
		text = fmt.Sprintf("%s ... %s", text[:most/2], text[len(text)-most/2+len(" ... "):])
	}
	return strings.ToValidUTF8(text, "")
}

func shortenAll(lines Lines, prefix string, most int) (out []string) {
	for _, line := range lines.List() {
		out = append(out, shorten(prefix+line, most))
	}
	return out
}
