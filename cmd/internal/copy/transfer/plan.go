package transfer

import (
	"context"
	"io/fs"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/carry"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer/localfs"
	"github.com/ashlar/ashlar/protocol"
)

// Step is something that a dry run would do. Its JSON is printed with -o json.
type Step struct {
	// Action is "copy" or "delete".
	Action string `json:"action"`
	// Name is the path below the source and the target. That of a folder ends in "/".
	Name string `json:"name"`
	// Size is the number of bytes to copy.
	Size int64 `json:"size,omitempty"`
}

// plan reports an action of a dry run, and counts it as if it had been done.
func (m *mover) plan(s Step, count *atomic.Int64) {
	count.Add(1)
	m.bytes.Add(s.Size)
	if m.Planned != nil {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.Planned(s)
	}
}

// planCopy plans to copy a file, link or folder from or to the named object.
func (m *mover) planCopy(object string, s Step, kind fs.FileMode) error {
	if err := protocol.CheckName(object); err != nil {
		return err
	}
	count := &m.files
	switch kind {
	case fs.ModeDir:
		count, s.Size = &m.folders, 0
	case fs.ModeSymlink:
		count, s.Size = &m.links, 0
	}
	s.Action = "copy"
	m.plan(s, count)
	return nil
}

// planPut is planCopy for a destination in the cluster. Its quota check also tests authorization, because it needs the
// same permission as a put.
func (m *mover) planPut(ctx context.Context, bucket, object string, s Step, kind fs.FileMode) error {
	switch err := m.Client.CheckQuota(ctx, bucket, object, s.Size); protocol.KindOf(err) {
	case protocol.Unauthorized, protocol.NoSuchBucket, protocol.QuotaExceeded, protocol.ReadOnly:
		return err
	}
	return m.planCopy(object, s, kind)
}

func (m *mover) previewQuota(ctx context.Context, bucket string) {
	if !m.DryRun {
		return
	}
	planned := client.Amount{Objects: m.files.Load() + m.links.Load() + m.folders.Load(), Bytes: m.bytes.Load()}
	if warning := carry.QuotaWarning(ctx, m.Client, bucket, planned); warning != "" {
		m.noteLoss(bucket, warning)
	}
}

// planItem reports an item in a dry run of a download, and fails if the file system would refuse it.
func (d *download) planItem(object string, it localfs.Item) error {
	name := it.ObjectName()
	for _, file := range d.planned {
		if strings.HasPrefix(name, file+"/") {
			return protocol.Errorf(protocol.InvalidArgument, "%s would be both a file and a folder; exclude one of them", protocol.Quote(file))
		}
	}
	if err := localfs.CheckLength(it); err != nil {
		return err
	}
	if d.target != nil && !d.Delete {
		if err := d.target.CheckWay(it); err != nil {
			return err
		}
	}
	d.notePlanned(name)
	return d.planCopy(object, Step{Name: name, Size: it.Size}, it.Type)
}

// notePlanned remembers a name from a dry run, to detect later conflicts between files and folders. Names arrive
// sorted, so earlier ones that are not a prefix of it can be dropped.
func (d *download) notePlanned(name string) {
	d.planned = append(slices.DeleteFunc(d.planned, func(file string) bool { return !strings.HasPrefix(name, file) }), name)
}
