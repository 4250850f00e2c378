package transfer

import (
	"cmp"
	"context"
	"errors"
	"io"
	"io/fs"
	"maps"
	"mime"
	"os"
	"path"
	"path/filepath"
	"strings"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer/localfs"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer/location"
	"github.com/ashlar/ashlar/internal/s3/website"
	"github.com/ashlar/ashlar/protocol"
)

// upload is an item of a folder, and the object that already has its name, if there is
// one.
type upload struct {
	item localfs.Item
	have *client.Object
}

// Upload stores everything below the folder dir in the folder to. Objects that are the same
// already are skipped. If dir is empty, it is stored as an object that marks an empty folder.
func Upload(ctx context.Context, cfg Config, dir string, to location.Object) (Summary, error) {
	m, err := newMover(cfg, "upload")
	if err != nil {
		return Summary{}, err
	}
	m.root.path = dir
	if m.root.info, err = os.Stat(dir); err != nil {
		return m.summarize(err)
	}
	if err := m.refuseEmptying(ctx, to); err != nil {
		return m.summarize(err)
	}
	if isEmptyFolder(dir) {
		err, m.hasExtra = m.putEmptyFolder(ctx, dir, to.Bucket, to.Below()), m.Delete
	} else {
		err = m.putAll(ctx, to)
	}
	m.previewQuota(ctx, to.Bucket)
	if err == nil && m.hasExtra && m.mayDelete(to.String()) {
		err = m.deleteExtraObjects(ctx, to)
	}
	return m.summarize(err)
}

func (m *mover) putAll(ctx context.Context, to location.Object) error {
	dir := m.root.path
	// With a progress bar, the folder is compared twice: the first time only to add up the total size. If everything is
	// up to date, the second comparison is skipped.
	if m.Progress.IsShown() {
		first := prescan{mover: m}
		err := m.pairItems(ctx, to, m.noteExtra(), func(u upload) error {
			first.add(m.compare(u) == same, u.item.Size)
			return nil
		}, func(string, error) { first.add(false, 0) })
		if err != nil || first.same == first.seen {
			m.skipped.Store(first.same)
			return err
		}
		m.Progress.AddTotal(first.bytes)
	}
	return runWorkers(ctx, m, func(emit func(upload) error) error {
		return m.pairItems(ctx, to, m.noteExtra(), func(u upload) error {
			if m.compare(u) == same {
				m.skipped.Add(1)
				return nil
			}
			return emit(u)
		}, func(path string, err error) {
			if isSpecial(err) {
				m.special++
			}
			m.noteUnread(filepath.Join(dir, path), err)
		})
	}, func(ctx context.Context, u upload) (string, error) {
		return filepath.Join(dir, u.item.Path), m.putItem(ctx, dir, to.Bucket, to.Below()+u.item.ObjectName(), u)
	})
}

// isSpecial reports whether localfs.Walk has skipped a device, pipe or socket.
func isSpecial(err error) bool { return protocol.KindOf(err) == protocol.Unsupported }

// pairItems calls fn for each item below m.root, and extra for the objects that have no item. skip is that of localfs.Walk.
func (m *mover) pairItems(ctx context.Context, to location.Object, extra func(client.Object) error, fn func(upload) error, skip func(string, error)) error {
	there := m.listTarget(ctx, to, extra)
	defer there.stop()
	prefix := to.Below()
	err := localfs.WalkChosen(ctx, m.root.path, m.Filter, func(it localfs.Item) error {
		have, err := there.find(prefix + it.ObjectName())
		if err != nil {
			return err
		}
		return fn(upload{it, have})
	}, skip)
	if err != nil {
		return err
	}
	return there.finish()
}

func isEmptyFolder(dir string) bool {
	f, err := os.Open(dir)
	if err != nil {
		return false
	}
	defer f.Close()
	_, err = f.ReadDir(1)
	return errors.Is(err, io.EOF)
}

// putEmptyFolder stores a marker object for the empty folder dir under name, which ends in "/". A bucket itself has no
// marker, so nothing is stored if name is empty.
func (m *mover) putEmptyFolder(ctx context.Context, dir, bucket, name string) error {
	if !m.Filter.Includes("") {
		return nil
	}
	if name == "" {
		m.noteLoss(dir, "is empty, so there is nothing to store in the bucket "+bucket)
		return nil
	}
	info, err := os.Stat(dir)
	if err != nil {
		return err
	}
	it := localfs.ItemOf(path.Base(name), info)
	have, err := m.Client.Stat(ctx, bucket, name)
	if err == nil && m.compare(upload{it, &have}) == same {
		m.skipped.Add(1)
		return nil
	}
	if m.DryRun {
		return m.planPut(ctx, bucket, name, Step{}, fs.ModeDir)
	}
	return countDone(&m.folders, m.putText(ctx, bucket, name, "", it))
}

// sameness says whether an item and an object with its name are the same, as far as a
// listing shows it.
type sameness int

const (
	other sameness = iota
	// maybe means that the metadata is inconclusive, so the contents must be compared.
	maybe
	same
)

// compare compares an item with the object in the listing, without reading any bytes.
func (m *mover) compare(u upload) sameness {
	if u.have == nil {
		return other
	}
	have, err := localfs.ItemFromObject(u.item.ObjectName(), u.have.Size, u.have.UserMetadata)
	if m.Sync && !have.HasMode {
		have.Mode, have.HasMode = u.item.Mode, true
	}
	switch {
	case err != nil || have.Type != u.item.Type:
		return other
	case have.Type == fs.ModeSymlink && u.have.Digest == protocol.HashOf([]byte(u.item.Target)):
		return same
	case have.Type == fs.ModeSymlink:
		return other
	case have.Type == 0 && !m.isLabeled(u.have):
		return other
	case have.Type == 0 && (m.Checksum || m.Sync && have.Modified.IsZero()):
		have.Modified = u.item.Modified
		if localfs.IsSame(have, u.item) {
			return maybe
		}
		return other
	case !localfs.IsSame(have, u.item):
		return other
	case have.Type == 0 && !have.HasSubsecondTime() && !u.have.Digest.IsZero():
		return maybe
	}
	return same
}

// isLabeled reports whether an object has the metadata and the content type that the caller wants for all files.
func (m *mover) isLabeled(o *client.Object) bool {
	for key, value := range m.Metadata {
		if have, found := o.UserMetadata[key]; !found || have != value {
			return false
		}
	}
	return m.ContentType == "" || m.ContentType == o.ContentType
}

// hasBytes reports whether the object has the same bytes as the file at local.
func hasBytes(local string, o *client.Object) bool {
	f, err := os.Open(local)
	if err != nil {
		return false
	}
	defer f.Close()
	digest, err := localfs.HashReader(f)
	return err == nil && digest == o.Digest
}

func (m *mover) putItem(ctx context.Context, dir, bucket, name string, u upload) error {
	it, local := u.item, filepath.Join(dir, u.item.Path)
	if m.compare(u) == maybe && hasBytes(local, u.have) {
		m.Progress.Add(it.Size)
		m.skipped.Add(1)
		return nil
	}
	if m.DryRun {
		return m.planPut(ctx, bucket, name, Step{Name: it.ObjectName(), Size: it.Size}, it.Type)
	}
	switch it.Type {
	case fs.ModeDir:
		return countDone(&m.folders, m.putText(ctx, bucket, name, "", it))
	case fs.ModeSymlink:
		return countDone(&m.links, m.putText(ctx, bucket, name, it.Target, it))
	}
	o, err := PutFile(ctx, m.Client, m.Progress, File{Path: local, Bucket: bucket, Name: name, Limit: m.limit, Options: func(now localfs.Item) []client.Option {
		it = now
		metadata := now.Metadata()
		if text, ok := localfs.FormatRcloneTime(now.Modified); ok && m.Sync {
			metadata[localfs.KeyRcloneTime] = text
		}
		maps.Copy(metadata, m.Metadata)
		return append([]client.Option{client.WithUserMetadata(metadata), client.WithContentType(cmp.Or(m.ContentType, ContentType(name)))}, m.Options...)
	}})
	// Check whether the local file has vanished. A not-exist error with a specific protocol kind comes from the cluster
	// instead, as for a missing bucket.
	if errors.Is(err, fs.ErrNotExist) && protocol.KindOf(err) == protocol.Internal && !u.item.OnOtherDisk {
		m.noteUnread(local, err)
		return nil
	}
	if err != nil {
		return err
	}
	m.files.Add(1)
	m.bytes.Add(o.Size)
	for _, loss := range ListLosses(it) {
		m.noteLoss(local, loss)
	}
	return nil
}

// noteUnread reports a file or folder below m.root that could not be read. One that was deleted is not a failure: the
// result is as if the folder had been listed a moment later. It is a failure if the root itself is gone, as when a disk
// is unplugged. localfs.Walk handles disks mounted below the root.
func (m *mover) noteUnread(local string, err error) {
	_, missing := os.Lstat(local) // A program may have deleted it only to write it again.
	if errors.Is(err, fs.ErrNotExist) && errors.Is(missing, fs.ErrNotExist) && m.isRootThere() {
		m.noteLoss(local, wasDeleted)
		return
	}
	m.noteFailure(local, err)
}

const wasDeleted = "was deleted or renamed before it was read, so it is not copied"

// isRootThere reports whether the path of m.root still leads to the same folder.
func (m *mover) isRootThere() bool {
	root, err := os.Stat(m.root.path)
	return err == nil && os.SameFile(root, m.root.info)
}

// ListLosses lists the properties of a file that cannot be stored.
func ListLosses(it localfs.Item) []string {
	var out []string
	if it.Special {
		out = append(out, "its set-user-id, set-group-id and sticky bits are not kept")
	}
	if !it.HasTime() {
		out = append(out, "its modification time is not kept: the year is not in 0 to 9999")
	}
	return out
}

func (m *mover) putText(ctx context.Context, bucket, name, text string, it localfs.Item) error {
	_, err := storeOnce(ctx, m.Client, bucket, name, func() (client.Object, error) {
		return m.Client.Put(ctx, bucket, name, strings.NewReader(text), client.WithUserMetadata(it.Metadata()))
	}, func(o client.Object) bool { return m.compare(upload{it, &o}) == same })
	return err
}

// ContentType guesses the content type from the end of the name. It returns "" for
// unknown ones.
func ContentType(name string) string {
	return cmp.Or(mime.TypeByExtension(path.Ext(name)), website.AssetType(name))
}
