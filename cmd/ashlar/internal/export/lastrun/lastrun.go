// Package lastrun keeps the cluster's record of the last complete export to each target. Status, doctor and the metrics
// show it, and it tells a new target from the empty mount point of a known one. No restore depends on it.
package lastrun

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/export/target"
	"github.com/ashlar/ashlar/internal/exportrecord"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// maxLabel keeps a record within the limit of user metadata.
const maxLabel = 512

// Run describes a complete run. The counts are those of the whole export.
type Run struct {
	Started                  time.Time
	Buckets, Versions, Bytes uint64
	Encrypted                bool
	// Every is the expected time between two runs. With 0, an earlier value stays, or it is derived from the last runs.
	Every time.Duration
}

// labelOf returns the name under which the cluster knows a target.
func labelOf(name string) string {
	if !target.IsURL(name) {
		host, _ := os.Hostname()
		name = host + ":" + name
	}
	if len(name) > maxLabel {
		name = fmt.Sprintf("%s...%.8x", name[:maxLabel], sha256.Sum256([]byte(name)))
	}
	return strings.ToValidUTF8(name, "?")
}

// load returns an empty record if there is none.
func load(ctx context.Context, c *client.Client, t target.Target) (e *pb.LastExport, err error) {
	label := labelOf(t.Name())
	name := exportrecord.Name(label)
	o, err := c.Stat(ctx, protocol.GatewayBucket, name)
	if err != nil && !errors.Is(err, client.ErrNotFound) {
		return nil, fmt.Errorf("reading the cluster's record of exports, which needs an operator: %w", err)
	}
	if e = exportrecord.Decode(name, o.UserMetadata[exportrecord.Key]); e != nil {
		return e, nil
	}
	count := 0
	for _, err := range c.List(ctx, protocol.GatewayBucket, client.WithPrefix(exportrecord.Prefix)) {
		if err != nil {
			return nil, err
		}
		if count++; count == exportrecord.MaxTargets {
			return nil, protocol.Errorf(protocol.LimitExceeded,
				"a cluster records at most %d export targets; `ashlar status` lists them, and `ashlar export forget TARGET` removes one", count)
		}
	}
	return &pb.LastExport{Target: label}, nil
}

func store(ctx context.Context, c *client.Client, e *pb.LastExport) error {
	value, err := exportrecord.Encode(e)
	if err == nil {
		_, err = c.Put(ctx, protocol.GatewayBucket, exportrecord.Name(e.GetTarget()), strings.NewReader(""),
			client.WithUserMetadata(map[string]string{exportrecord.Key: value}))
	}
	if err != nil {
		return fmt.Errorf("recording the export in the cluster: %w", err)
	}
	return nil
}

// CheckNew is for a target without an export. It returns target.ErrUnmounted if the cluster has completed one there.
func CheckNew(ctx context.Context, c *client.Client, t target.Target) error {
	e, err := load(ctx, c, t)
	if err != nil || e.GetStartedUnixMs() == 0 {
		return err
	}
	cause := "if its disk is not mounted, mount it"
	if !t.Limits().Folder {
		cause = "find out who has deleted it"
	}
	return &protocol.Error{Kind: protocol.Disk, Err: target.ErrUnmounted, Detail: fmt.Sprintf(
		"%s has no export, although this cluster completed one there on %s; %s. To begin a new export there, first run `ashlar export forget %s`",
		t.Name(), time.UnixMilli(e.GetStartedUnixMs()).Format(time.DateOnly), cause, text.QuoteIfNeeded(t.Name()))}
}

// Expect records a schedule before a run, so that doctor also reports a schedule whose runs never complete.
func Expect(ctx context.Context, c *client.Client, t target.Target, every time.Duration) error {
	if every <= 0 {
		return nil
	}
	e, err := load(ctx, c, t)
	// Another write would postpone the warning.
	if err != nil || e.GetEveryMs() > 0 {
		return err
	}
	e.EveryMs, e.EveryStated = every.Milliseconds(), true
	return store(ctx, c, e)
}

// Save records a complete run.
func Save(ctx context.Context, c *client.Client, t target.Target, r Run) error {
	e, err := load(ctx, c, t)
	if err != nil {
		return err
	}
	e.StartedUnixMs, e.Buckets, e.Versions, e.Bytes, e.Encrypted = r.Started.UnixMilli(), r.Buckets, r.Versions, r.Bytes, r.Encrypted
	updateSchedule(e, r.Every)
	return store(ctx, c, e)
}

// Forget removes a record. name is the target as status shows it, or as it was given to export on this machine.
func Forget(ctx context.Context, c *client.Client, name string) (label string, err error) {
	full := strings.TrimRight(name, "/")
	if !target.IsURL(name) {
		if full, err = filepath.Abs(name); err != nil {
			return "", err
		}
	}
	for _, label := range []string{name, labelOf(full)} {
		if err := c.Delete(ctx, protocol.GatewayBucket, exportrecord.Name(label)); !errors.Is(err, client.ErrNotFound) {
			return label, err
		}
	}
	// The name is not quoted, because a URL may contain credentials.
	return "", protocol.Errorf(protocol.NotFound, "the cluster has no record of that export target; name it as `ashlar status` does")
}
