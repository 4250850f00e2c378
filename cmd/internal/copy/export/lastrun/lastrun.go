// Package lastrun keeps the cluster's record of the last complete export to each target. Status, doctor and the metrics
// show it, and it tells a new target from the empty mount point of a known one. No restore depends on it.
//
// Each choice of buckets has a record of its own, so a partial export never counts as one of the whole cluster.
package lastrun

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/copy/export/target"
	"github.com/ashlar/ashlar/internal/backup/exportrecord"
	"github.com/ashlar/ashlar/internal/pacing/outage"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	// maxLabel and maxChoice keep a record within the limit of user metadata.
	maxLabel, maxChoice = 512, 256
)

// Run describes a run that has ended. The counts are those of the buckets that it has brought up to date.
type Run struct {
	// Started is zero if the run was refused before it had locked the target.
	Started time.Time
	// Chosen is sorted, and empty for all buckets.
	Chosen                   []string
	Buckets, Versions, Bytes uint64
	Encrypted                bool
	// Every is the expected time between two runs. With 0, an earlier value stays, or it is derived from the last runs.
	Every time.Duration
	// Failure is nil for a complete run.
	Failure error
	// DamagedFiles were found by this run. LostFiles may have been found earlier, and are neither repaired nor accepted.
	DamagedFiles, LostFiles uint64
	Shrunk                  []*pb.ShrunkBucket
	// Objects counts the current objects of each bucket that the run has copied.
	Objects map[string]int64
}

// Label returns the name under which the cluster knows a target.
func Label(name string) string {
	if !target.IsURL(name) {
		host, _ := os.Hostname()
		name = host + ":" + name
	}
	return shorten(name, maxLabel)
}

func shorten(name string, limit int) string {
	if len(name) > limit {
		name = fmt.Sprintf("%s...%.8x", name[:limit], sha256.Sum256([]byte(name)))
	}
	return strings.ToValidUTF8(name, "?")
}

// list returns the record with this label and those of its partial exports. total counts the records of all targets.
func list(ctx context.Context, c *client.Client, label string) (records []*pb.LastExport, total int, err error) {
	for o, err := range c.List(ctx, protocol.GatewayBucket, client.WithPrefix(exportrecord.Prefix)) {
		if err != nil {
			return nil, 0, fmt.Errorf("reading the cluster's record of exports, which needs an operator: %w", err)
		}
		e := exportrecord.Decode(o.Name, o.UserMetadata[exportrecord.Key])
		if total++; e != nil && (e.GetTarget() == label || strings.HasPrefix(e.GetTarget(), label+exportrecord.ChoicePrefix)) {
			e.RecordedUnixMs = o.Modified.UnixMilli()
			records = append(records, e)
		}
	}
	return records, total, nil
}

// load returns an empty record if there is none. For a whole export, partial has the target's other records.
func load(ctx context.Context, c *client.Client, name string, chosen []string) (e *pb.LastExport, partial []*pb.LastExport, err error) {
	label := Label(name)
	if len(chosen) > 0 {
		label += text.Plural(len(chosen), exportrecord.ChoicePrefix) + " " + shorten(strings.Join(chosen, ", "), maxChoice) + ")"
	}
	records, total, err := list(ctx, c, label)
	for i, e := range records {
		if e.GetTarget() == label {
			return e, slices.Delete(records, i, i+1), nil
		}
	}
	if total >= exportrecord.MaxTargets {
		err = protocol.Errorf(protocol.LimitExceeded,
			"a cluster records at most %d export targets; `ashlar status` lists them, and `ashlar export forget TARGET` removes one",
			exportrecord.MaxTargets)
	}
	return &pb.LastExport{Target: label}, records, err
}

func remove(ctx context.Context, c *client.Client, records []*pb.LastExport) error {
	for _, e := range records {
		if err := c.Delete(ctx, protocol.GatewayBucket, exportrecord.Name(e.GetTarget())); err != nil && !errors.Is(err, client.ErrNotFound) {
			return fmt.Errorf("removing a record of exports from the cluster: %w", err)
		}
	}
	return nil
}

func store(ctx context.Context, c *client.Client, e *pb.LastExport) error {
	value, err := exportrecord.Encode(e)
	if err == nil {
		_, err = outage.Idempotent(ctx, c, func() (client.Object, error) {
			return c.Put(ctx, protocol.GatewayBucket, exportrecord.Name(e.GetTarget()), strings.NewReader(""),
				client.WithUserMetadata(map[string]string{exportrecord.Key: value}))
		})
	}
	if err != nil {
		return fmt.Errorf("recording the export in the cluster: %w", err)
	}
	return nil
}

// Begin records the first run to a target, so that CheckNew knows the target even if no run completes.
func Begin(ctx context.Context, c *client.Client, t target.Target, chosen []string, started time.Time) error {
	e, _, err := load(ctx, c, t.Name(), chosen)
	if err != nil || lastStart(e) != 0 {
		return err
	}
	e.EarlierStartsUnixMs = []int64{started.UnixMilli()}
	e.CompletedUnixMs = cmp.Or(e.CompletedUnixMs, e.RecordedUnixMs)
	return store(ctx, c, e)
}

// lastStart returns the start of the last complete run, or else that of the first run, or 0.
func lastStart(e *pb.LastExport) int64 {
	return cmp.Or(e.GetStartedUnixMs(), cmp.Or(e.GetEarlierStartsUnixMs()...))
}

// CheckNew is for a target without an export. It returns target.ErrUnmounted if the cluster knows of one there.
func CheckNew(ctx context.Context, c *client.Client, t target.Target) error {
	e, partial, err := load(ctx, c, t.Name(), nil)
	started := lastStart(e)
	for _, p := range partial {
		started = max(started, lastStart(p))
	}
	if err != nil || started == 0 {
		return err
	}
	cause := "if its disk is not mounted, mount it"
	if !t.Limits().Folder {
		cause = "find out who has deleted it"
	}
	return &protocol.Error{Kind: protocol.Disk, Err: target.ErrUnmounted, Detail: fmt.Sprintf(
		"%s has no export, although it had one on %s; %s. To begin a new export there, first run `ashlar export forget %s`",
		t.Name(), text.Time(time.UnixMilli(started)), cause, text.QuoteIfNeeded(t.Name()))}
}

// Expect records a schedule before a run, so that doctor also reports a schedule whose runs never complete.
func Expect(ctx context.Context, c *client.Client, t target.Target, chosen []string, every time.Duration) error {
	if every <= 0 {
		return nil
	}
	e, _, err := load(ctx, c, t.Name(), chosen)
	// Another write would postpone the warning.
	if err != nil || e.GetEveryMs() > 0 {
		return err
	}
	e.EveryMs, e.EveryStated = every.Milliseconds(), true
	return store(ctx, c, e)
}

// Save records a run to the target with this name.
func Save(ctx context.Context, c *client.Client, name string, r Run) error {
	if r.Failure != nil {
		return saveFailure(ctx, c, name, r)
	}
	e, partial, err := load(ctx, c, name, r.Chosen)
	if err != nil {
		return err
	}
	e.Failure, e.CompletedUnixMs = "", 0
	updateIncidents(e, r, time.Now())
	e.StartedUnixMs, e.Buckets, e.Versions, e.Bytes, e.Encrypted = r.Started.UnixMilli(), r.Buckets, r.Versions, r.Bytes, r.Encrypted
	updateSchedule(e, r.Every)
	if err := store(ctx, c, e); err != nil {
		return err
	}
	// A whole export supersedes the partial ones, except those that are expected more often.
	return remove(ctx, c, slices.DeleteFunc(partial, func(p *pb.LastExport) bool {
		return p.GetEveryMs() > 0 && (e.GetEveryMs() == 0 || p.GetEveryMs() < e.GetEveryMs())
	}))
}

// Forget removes the records of a target, or that of one partial export. name is as status shows it, or the target as it
// was given to export on this machine.
func Forget(ctx context.Context, c *client.Client, name string) (label string, err error) {
	label, records, err := find(ctx, c, name)
	if err != nil {
		return "", err
	}
	return label, remove(ctx, c, records)
}

func find(ctx context.Context, c *client.Client, name string) (label string, records []*pb.LastExport, err error) {
	full := strings.TrimRight(name, "/")
	if !target.IsURL(name) {
		if full, err = filepath.Abs(name); err != nil {
			return "", nil, err
		}
	}
	for _, label := range []string{name, Label(full)} {
		if records, _, err := list(ctx, c, label); err != nil {
			return "", nil, err
		} else if len(records) > 0 {
			return label, records, nil
		}
	}
	// The name is not quoted, because a URL may contain credentials.
	return "", nil, protocol.Errorf(protocol.NotFound, "the cluster has no record of that export target; name it as `ashlar status` does")
}
