package export

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"time"

	"google.golang.org/protobuf/encoding/protojson"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/carry"
	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/internal/pacing/outage"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// maxPartTable is more than the gateways store.
const maxPartTable = 1 << 20

// source reads one bucket as of a snapshot. A snapshot has only the current objects, so noncurrent versions, delete
// markers and locks come from the live bucket, limited to the versions that were written before the snapshot.
//
// A cluster that is full or read-only takes no snapshot. Everything comes from the live bucket then.
type source struct {
	client    *client.Client
	bucket    string
	snapshot  client.Snapshot
	versioned bool
	// freezesAttributes means that the snapshot has the tags and ACLs of its time.
	freezesAttributes bool
	// mayRetry lets checkConsistency ask for another snapshot.
	mayRetry bool
	// before was read just before the snapshot. listedBefore counts the listed versions that had been written by then.
	before          client.Usage
	listedBefore    int64
	settingsChanged bool
	// replacedMarkers counts the delete markers for which list has substituted another.
	replacedMarkers int64
}

// readSettings returns the bucket's settings as JSON. It must run after the snapshot was taken.
func (s *source) readSettings(ctx context.Context) (settings json.RawMessage, encrypted bool, err error) {
	q := &pb.BucketGetRequest{Bucket: s.bucket, Settings: []pb.SettingKind{pb.SettingKind_SETTING_KIND_STANDBY}}
	for _, p := range carry.BucketProperties {
		if kind := carry.KindOf(p); kind != pb.SettingKind_SETTING_KIND_UNKNOWN {
			q.Settings = append(q.Settings, kind)
		}
	}
	var ans pb.BucketGetAnswer
	if err := s.client.Ask(ctx, protocol.PathBucketGet, q, &ans); err != nil {
		return nil, false, err
	}
	s.versioned = ans.GetBucket().GetVersioning() != pb.Versioning_VERSIONING_OFF
	s.settingsChanged = s.snapshot.At.Less(pbversion.From(ans.GetBucket().GetVersion()))
	settings, err = protojson.MarshalOptions{UseProtoNames: true}.Marshal(ans.GetBucket())
	return settings, ans.GetEncryptionRequired(), err
}

func (s *source) entryOf(o client.Object, latest, marker bool) Entry {
	return Entry{
		Bucket: s.bucket, Name: o.Name, VersionID: cmp.Or(o.VersionID, protocol.NullVersionID), LogVersion: cmp.Or(o.First, o.Version),
		Latest: latest, DeleteMarker: marker, Modified: o.Modified.UTC(),
	}
}

func (s *source) hasSnapshot() bool { return s.snapshot.Name != "" }

// nameRange limits a listing. Empty fields are no limit.
type nameRange struct {
	prefix, after, through string
	// count is the expected number of names.
	count int
}

func (r nameRange) reaches(name string) bool { return r.through == "" || name <= r.through }

// options asks for pages that end soon after the range.
func (r nameRange) options(rowsPerName int) []client.Option {
	options := []client.Option{client.WithPrefix(r.prefix), client.StartAfter(r.after)}
	if r.count > 0 {
		options = append(options, client.WithPageSize(min((r.count+1)*rowsPerName, protocol.MaxListPage)))
	}
	return options
}

// list calls emit for each version and delete marker, by name. The entries lack what describe adds.
func (s *source) list(ctx context.Context, names nameRange, emit func(Entry) error) error {
	const usualVersions = 16
	options := names.options(1)
	if s.hasSnapshot() {
		options = append(options, client.At(s.snapshot.At))
	}
	next, stop := iter.Pull2(s.client.List(ctx, s.bucket, options...))
	defer stop()
	var latest Entry
	current, err, more := next()
	emitCurrent := func(through string) error {
		for ; more && err == nil && (through == "" || current.Name <= through); current, err, more = next() {
			latest = s.entryOf(current.Object, true, false)
			if err := emit(latest); err != nil {
				return err
			}
		}
		return err
	}
	if !s.versioned {
		return emitCurrent(names.through)
	}
	for v, err := range s.client.ListVersions(ctx, s.bucket, names.options(usualVersions)...) {
		if err == nil && !names.reaches(v.Name) {
			break
		}
		if err == nil {
			err = emitCurrent(v.Name)
		}
		if err != nil {
			return err
		}
		e := s.entryOf(v.Object, false, v.DeleteMarker)
		if s.snapshot.At.Less(e.LogVersion) {
			continue
		}
		if latest.Name != e.Name {
			if latest = s.entryOf(v.Object, true, true); !e.DeleteMarker {
				// The delete marker that hid this version has been removed since. Another one keeps the name deleted.
				latest.VersionID, latest.LogVersion, latest.Modified = protocol.VersionIDOf(s.snapshot.At), s.snapshot.At, s.time()
				s.replacedMarkers++
			}
			err = emit(latest)
		}
		if err == nil && e.LogVersion.Less(latest.LogVersion) && e.VersionID != latest.VersionID {
			err = emit(e)
		}
		if err != nil {
			return err
		}
	}
	return emitCurrent(names.through)
}

func (s *source) time() time.Time { return s.snapshot.Created.UTC() }

// byPosition finds a version in the live bucket. The id "null" might find a later write.
func byPosition(e Entry) client.Option {
	return client.WithVersionID(protocol.PositionOf(e.LogVersion))
}

// stat reports purged for a version that no snapshot holds, and that was permanently deleted after the listing.
func (s *source) stat(ctx context.Context, e Entry) (o client.Object, purged bool, err error) {
	if s.versioned || !s.hasSnapshot() {
		if o, err = s.client.Stat(ctx, s.bucket, e.Name, byPosition(e)); !errors.Is(err, client.ErrNotFound) {
			return o, false, err
		}
		if !e.Latest || !s.hasSnapshot() {
			return o, true, nil
		}
	}
	o, err = s.client.Stat(ctx, s.bucket, e.Name, client.At(s.snapshot.At))
	return o, false, err
}

// describe adds all attributes to the entry of an object version.
func (s *source) describe(ctx context.Context, e *Entry) (purged bool, err error) {
	o, purged, err := s.stat(ctx, *e)
	if purged || err != nil {
		return purged, err
	}
	if s.freezesAttributes && s.versioned && e.Latest { // Only the live version has its lock.
		past, err := s.client.Stat(ctx, s.bucket, e.Name, client.At(s.snapshot.At))
		if err != nil {
			return false, err
		}
		o.Tags, o.ACL, o.TagsHidden, o.ACLHidden = past.Tags, past.ACL, past.TagsHidden, past.ACLHidden
	}
	if o.TagsHidden || o.LockHidden || o.ACLHidden {
		return false, protocol.Errorf(protocol.Unauthorized, "this key may not read the tags, the lock or the ACL; export with an operator's login")
	}
	e.Size, e.Digest, e.ContentType, e.Metadata = o.Size, o.Digest, o.ContentType, o.UserMetadata
	e.ETag = protocol.ETag(o.UserMetadata[protocol.ETagKey], o.Digest, e.LogVersion)
	e.Tags, e.ACL, e.Owner, e.Lock = o.Tags, o.ACL, o.Owner, o.Lock
	e.Lock.Until = e.Lock.Until.UTC()
	return false, nil
}

// readPartTable returns nil if the version has no separate table of parts. The gateways serve it without one.
func (s *source) readPartTable(ctx context.Context, e Entry) (table []byte, err error) {
	name := protocol.PartTableName(s.bucket, e.Name, e.Metadata[protocol.PartTableKey])
	if name == "" {
		return nil, nil
	}
	err = outage.ForCluster(s.client).Do(ctx, func() (err error) {
		table, err = s.fetchPartTable(ctx, name)
		return err
	})
	return table, err
}

func (s *source) fetchPartTable(ctx context.Context, name string) ([]byte, error) {
	r, err := s.client.Get(ctx, protocol.GatewayBucket, name)
	if errors.Is(err, client.ErrNotFound) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	defer r.Close()
	if r.Size() > maxPartTable {
		return nil, fmt.Errorf("the table must be at most %d bytes long, not %d", maxPartTable, r.Size())
	}
	return io.ReadAll(r)
}

func (s *source) open(ctx context.Context, e Entry) (*client.Reader, error) {
	which := byPosition(e)
	if e.Latest && s.hasSnapshot() {
		which = client.At(s.snapshot.At)
	}
	return s.client.Get(ctx, s.bucket, e.Name, which, client.Ciphertext())
}
