package torture

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"maps"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/sleep"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// CodedNodes is how many blockservers a run with codes needs: one more than its widest code.
const CodedNodes = 6

// codeChanges is how often the bucket's code changes during the load.
const codeChanges = 6

// codes are what the bucket asks for in turn: 2+2, 3+2 and copies. All survive two losses, so the same faults are fair.
var codes = []protocol.Code{2<<8 | 2, 3<<8 | 2, 0}

// startCoding gives the bucket its first code, and lets blocks be coded and recoded without delay.
func (t *run) startCoding(ctx context.Context) error {
	if !t.cfg.Codes {
		return nil
	}
	return t.withClient(ctx, func(sdk *client.Client) error {
		return waitUntil(ctx, func(ctx context.Context) error {
			if err := setCode(ctx, sdk, codes[0]); err != nil {
				return err
			}
			return sdk.Ask(ctx, protocol.PathWorkSet, &pb.WorkSetRequest{CodeAfterMs: new(uint64(1)), RecodeWithinMs: new(uint64(1))}, &pb.WorkSetAnswer{})
		})
	})
}

func setCode(ctx context.Context, sdk *client.Client, code protocol.Code) error {
	_, err := sdk.SetBucket(ctx, bucket, client.BucketChange{Code: &code})
	return err
}

// changeCodes changes the bucket's code until stop is closed. It renews no object, because the history would not know
// the new version. Blocks that objects share change their code all the same.
func (t *run) changeCodes(ctx context.Context, sdk *client.Client, stop <-chan struct{}) {
	pause := t.cfg.Load / codeChanges
	for i := 1; sleep.For(ctx, pause); i++ {
		select {
		case <-stop:
			return
		default:
		}
		bounded, cancel := context.WithTimeout(ctx, max(pause, time.Second))
		_ = setCode(bounded, sdk, codes[i%len(codes)]) // a fault may be in force
		cancel()
	}
}

// checkCodes gives all objects each code in turn, and compares their contents and the files after each. It ends with
// copies, which the later checks count.
func (t *run) checkCodes(ctx context.Context) error {
	if !t.cfg.Codes {
		return nil
	}
	return t.withClient(ctx, func(sdk *client.Client) error {
		before, err := readDigests(ctx, sdk)
		if err != nil {
			return err
		}
		for _, code := range codes {
			if err := t.checkCode(ctx, sdk, code, before); err != nil {
				return fmt.Errorf("with the code %s: %w", code, err)
			}
		}
		return nil
	})
}

type digests map[string][sha256.Size]byte

func (t *run) checkCode(ctx context.Context, sdk *client.Client, code protocol.Code, want digests) error {
	if err := waitUntil(ctx, func(ctx context.Context) error { return setCode(ctx, sdk, code) }); err != nil {
		return err
	}
	for name := range want {
		if _, err := sdk.Renew(ctx, bucket, name); err != nil {
			return err
		}
	}
	if err := waitUntil(ctx, func(ctx context.Context) error { return checkStripesSettled(ctx, sdk, code) }); err != nil {
		return err
	}
	got, err := readDigests(ctx, sdk)
	if err == nil && !maps.Equal(got, want) {
		err = errors.New("the contents of objects have changed")
	}
	if err != nil {
		return err
	}
	// Files that a fault has damaged are found by the first verify, and then repaired.
	return waitUntil(ctx, func(ctx context.Context) error {
		if text, err := t.cluster.Command(ctx, "verify", "--read").CombinedOutput(); err != nil {
			return fmt.Errorf("verify: %w: %s", err, text)
		}
		return nil
	})
}

// checkStripesSettled returns nil if no work on stripes is left, and if there are stripes exactly with a code.
func checkStripesSettled(ctx context.Context, sdk *client.Client, code protocol.Code) error {
	status, err := sdk.Status(ctx)
	if err != nil {
		return err
	}
	n := status.GetCounters()
	pending := n.GetWaitingBlocks() + n.GetSpentBlocks() + n.GetFormingStripes() + n.GetEndingStripes() + n.GetUnreferenceLeft()
	isOfCode := n.GetSealedStripes()*uint64(code.Data()) == n.GetCodedBlocks() && (n.GetSealedStripes() > 0) == (code != 0)
	if pending > 0 || len(n.GetStripesByLack()) > 1 || !isOfCode {
		return fmt.Errorf("the counters are %v; %s", n, describeWork(ctx, sdk))
	}
	return nil
}

func readDigests(ctx context.Context, sdk *client.Client) (digests, error) {
	all := digests{}
	for e, err := range sdk.List(ctx, bucket) {
		if err != nil {
			return nil, err
		}
		r, err := sdk.Get(ctx, bucket, e.Name)
		if err != nil {
			return nil, err
		}
		content, err := io.ReadAll(r)
		if err = errors.Join(err, r.Close()); err != nil {
			return nil, fmt.Errorf("%s: %w", e.Name, err)
		}
		all[e.Name] = sha256.Sum256(content)
	}
	return all, nil
}
