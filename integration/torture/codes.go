package torture

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// CodedNodes is how many blockservers a run with codes needs: one more than its widest code.
const CodedNodes = 6

const (
	// codeChanges is how often the bucket's code changes during the load.
	codeChanges = 6
	// The archive has archiveObjects objects of archiveBlocks blocks.
	archiveObjects, archiveBlocks = 12, 5
)

// codes are the bucket's settings in turn: 2+2, 3+2 and replication. All tolerate two losses, so the same faults apply
// to each.
var codes = []protocol.Code{2<<8 | 2, 3<<8 | 2, 0}

// digests has the hashes of objects' contents.
type digests map[string]protocol.Hash

// startCoding gives the bucket its first code, and lets blocks be coded and recoded without delay. Most keys of the
// history change too soon to be read from stripes. So it also stores an archive, whose contents never change.
func (t *run) startCoding(ctx context.Context) error {
	if !t.cfg.Codes {
		return nil
	}
	return t.withClient(ctx, func(sdk *client.Client) error {
		err := waitUntil(ctx, func(ctx context.Context) error {
			if err := setCode(ctx, sdk, codes[0]); err != nil {
				return err
			}
			return sdk.Ask(ctx, protocol.PathWorkSet, &pb.WorkSetRequest{CodeAfterMs: new(uint64(1)), RecodeWithinMs: new(uint64(1))}, &pb.WorkSetAnswer{})
		})
		if err != nil {
			return err
		}
		t.archive = digests{}
		for i := range archiveObjects {
			name, content := fmt.Sprint("archive/", i), noise(t.r, archiveBlocks*codedBlockSize)
			if _, err := sdk.Put(ctx, bucket, name, bytes.NewReader(content), client.WithBlockSize(codedBlockSize)); err != nil {
				return err
			}
			t.archive[name] = protocol.HashOf(content)
		}
		if s := sdk.Stats(); s.BytesCoded == 0 {
			return fmt.Errorf("no put has brought a stripe: %+v", s)
		}
		return waitUntil(ctx, func(ctx context.Context) error { return checkStripesSettled(ctx, sdk, codes[0]) })
	})
}

// setCode sets an erasure code that applies at write time. The tails of objects, shared blocks and existing objects
// are coded in the background.
func setCode(ctx context.Context, sdk *client.Client, code protocol.Code) error {
	_, err := sdk.SetBucket(ctx, bucket, client.BucketChange{Code: &code, CodeWrites: new(code != 0)})
	return err
}

// checkCodedWrites fails if the load has created no write-time stripe.
func (t *run) checkCodedWrites() error {
	var coded int64
	var copied client.Uncoded
	for _, w := range t.workers {
		s := w.sdk.Stats()
		coded, copied.Nodes, copied.Refused = coded+s.BytesCoded, copied.Nodes+s.BytesUncoded.Nodes, copied.Refused+s.BytesUncoded.Refused
	}
	t.cfg.Log("seed %d: the SDK has written %d bytes in stripes; copies instead: %d for lack of a node, %d after a refusal",
		t.cfg.Seed, coded, copied.Nodes, copied.Refused)
	if coded == 0 {
		return errors.New("no put of the load has brought a stripe")
	}
	return nil
}

// changeCodes reads the archive and changes the bucket's code, until stop is closed.
func (t *run) changeCodes(sdk *client.Client, stop <-chan struct{}) {
	p, names := t.newPacer(t.allClients()), slices.Sorted(maps.Keys(t.archive))
	changes, changed := 0, time.Now()
	p.repeat(stop, func() {
		ctx, cancel := context.WithTimeout(context.Background(), patient)
		defer cancel()
		if time.Since(changed) > t.cfg.Load/codeChanges && setCode(ctx, sdk, codes[(changes+1)%len(codes)]) == nil {
			changes, changed = changes+1, time.Now()
		}
		name := names[p.r.IntN(len(names))]
		switch got, err := readDigest(ctx, sdk, name); {
		case err == nil && got != t.archive[name]:
			t.addSurprise(fmt.Errorf("%s has other contents", name))
		case err != nil && protocol.KindOf(err) != protocol.Changed && !allowedErrors[protocol.KindOf(err)]:
			t.addSurprise(err)
		}
	})
}

// checkCodes gives all objects each code in turn, and compares their contents and the files after each. Meanwhile it
// backs the metadata up, and restores that backup when its stripes and copies are out of date. It ends with copies,
// which the later checks count.
func (t *run) checkCodes(ctx context.Context) error {
	if !t.cfg.Codes {
		return nil
	}
	return t.withClient(ctx, func(sdk *client.Client) error {
		want, err := readDigests(ctx, sdk)
		if err != nil {
			return err
		}
		maps.Copy(want, t.archive)
		backup, backupAt := filepath.Join(t.cfg.Dir, "backup"), t.r.IntN(len(codes)-1)
		for i, code := range codes[:len(codes)-1] {
			err := convertAll(ctx, sdk, code, want)
			if err == nil && i == backupAt {
				err = t.runCommand(ctx, "cluster", "backup", backup)
			}
			if err == nil {
				err = t.checkCode(ctx, sdk, code, want)
			}
			if err != nil {
				return fmt.Errorf("with the code %s: %w", code, err)
			}
		}
		if err := t.restore(ctx, sdk, backup); err != nil {
			return fmt.Errorf("restore: %w", err)
		}
		return t.checkReturnToCopies(ctx, want)
	})
}

// restore loses all metadata, and starts the cluster from a backup.
func (t *run) restore(ctx context.Context, sdk *client.Client, backup string) error {
	status, err := sdk.Status(ctx)
	if err != nil {
		return err
	}
	for _, m := range t.cluster.Members() {
		m.Kill()
	}
	for _, m := range t.cluster.Meta {
		if err := os.RemoveAll(m.Data); err != nil {
			return err
		}
	}
	if err := t.cluster.Restore(ctx, backup, int(status.GetVersion().GetGeneration())+1); err != nil {
		return err
	}
	// The command is refused while blocks need parity that the backup does not record.
	return waitUntil(ctx, func(ctx context.Context) error { return t.runCommand(ctx, "gc", "resume") })
}

// checkReturnToCopies reads all objects after the restore, and then converts them back to replication.
func (t *run) checkReturnToCopies(ctx context.Context, want digests) error {
	return t.withClient(ctx, func(sdk *client.Client) error {
		// A block may be unreadable until the inventory has found its file.
		if err := waitUntil(ctx, func(ctx context.Context) error { return compareDigests(ctx, sdk, want) }); err != nil {
			return fmt.Errorf("after the restore: %w", err)
		}
		if err := convertAll(ctx, sdk, 0, want); err != nil {
			return err
		}
		return t.checkCode(ctx, sdk, 0, want)
	})
}

func (t *run) runCommand(ctx context.Context, args ...string) error {
	if text, err := t.cluster.Command(ctx, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("ashlar %v: %w: %s", args, err, text)
	}
	return nil
}

// convertAll sets a code, and waits until all objects ask for it.
func convertAll(ctx context.Context, sdk *client.Client, code protocol.Code, objects digests) error {
	if err := waitUntil(ctx, func(ctx context.Context) error { return setCode(ctx, sdk, code) }); err != nil {
		return err
	}
	return waitUntil(ctx, func(ctx context.Context) error {
		for name := range objects {
			o, err := sdk.Stat(ctx, bucket, name)
			if err != nil {
				return fmt.Errorf("stat %s: %w", name, err)
			}
			if o.Blocks > 0 && o.Code != code {
				return fmt.Errorf("%s is not converted: %+v", name, o)
			}
		}
		return nil
	})
}

func (t *run) checkCode(ctx context.Context, sdk *client.Client, code protocol.Code, want digests) error {
	if err := waitUntil(ctx, func(ctx context.Context) error { return checkStripesSettled(ctx, sdk, code) }); err != nil {
		return err
	}
	if err := compareDigests(ctx, sdk, want); err != nil {
		return err
	}
	// Re-replication and the deletion of surplus copies may still be running.
	return waitUntil(ctx, func(ctx context.Context) error { return t.runCommand(ctx, "verify", "--read") })
}

// checkStripesSettled returns nil if no work on stripes is left, and stripes exist if and only if code is set.
func checkStripesSettled(ctx context.Context, sdk *client.Client, code protocol.Code) error {
	status, err := sdk.Status(ctx)
	if err != nil {
		return err
	}
	n := status.GetCounters()
	pending := n.GetWaitingBlocks() + n.GetSpentBlocks() + n.GetFormingStripes() + n.GetBornStripes() + n.GetEndingStripes() + n.GetUnreferenceLeft() +
		n.GetUnderReplicatedBlocks() + n.GetMovingBlocks()
	isOfCode := n.GetSealedStripes()*uint64(code.Data()) == n.GetCodedBlocks() && (n.GetSealedStripes() > 0) == (code != 0)
	if pending > 0 || len(n.GetStripesByLack()) > 1 || !isOfCode {
		return fmt.Errorf("the counters are %v; %s", n, describeWork(ctx, sdk))
	}
	return nil
}

func compareDigests(ctx context.Context, sdk *client.Client, want digests) error {
	got, err := readDigests(ctx, sdk)
	if err == nil && !maps.Equal(got, want) {
		return fatalError{errors.New("the objects or their contents have changed")}
	}
	return err
}

func readDigests(ctx context.Context, sdk *client.Client) (digests, error) {
	all := digests{}
	for e, err := range sdk.List(ctx, bucket, client.AcceptIncomplete()) {
		if err == nil {
			all[e.Name], err = readDigest(ctx, sdk, e.Name)
		}
		if err != nil {
			return nil, err
		}
	}
	return all, nil
}

func readDigest(ctx context.Context, sdk *client.Client, name string) (protocol.Hash, error) {
	var content []byte
	r, err := sdk.Get(ctx, bucket, name)
	if err == nil {
		content, err = io.ReadAll(r)
		_ = r.Close()
	}
	if err != nil {
		return protocol.Hash{}, fmt.Errorf("get %s: %w", name, err)
	}
	return protocol.HashOf(content), nil
}
