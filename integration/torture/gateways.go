package torture

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/faults"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
)

// gatewaysPerCluster is how many S3 gateways a cluster has. Each request goes to any of them.
const gatewaysPerCluster = 2

var s3Key = s3.OneKey{ID: "torture", Secret: "of S3 clients"}

// startGateways adds the gateways to a cluster whose data is below dir.
func startGateways(c *cluster.Cluster, dir string) error {
	keyFile := filepath.Join(dir, "s3-key")
	text := fmt.Sprintf("aws_access_key_id = %s\naws_secret_access_key = %s\n", s3Key.ID, s3Key.Secret)
	if err := os.WriteFile(keyFile, []byte(text), 0o600); err != nil {
		return err
	}
	for range gatewaysPerCluster {
		if _, err := c.AddGateway(keyFile); err != nil {
			return err
		}
	}
	return nil
}

// s3Endpoint is a gateway with a client for it.
type s3Endpoint struct {
	*s3test.Client
	member *cluster.Member
}

// openGateways returns a client for each gateway, and makes the bucket through one of them.
func (t *run) openGateways(ctx context.Context) error {
	// A truncated upload must arrive in part. The write buffer is small, because buffered bytes are never sent if the
	// body fails.
	transport := &http.Transport{MaxIdleConnsPerHost: t.cfg.S3Clients, WriteBufferSize: 128}
	for i, m := range t.cluster.Gateways {
		c := &s3test.Client{Endpoint: "http://" + m.Address, Key: s3Key, HTTP: &http.Client{Transport: transport}}
		// With an unsigned payload, only the length shows that a body was truncated.
		c.Unsigned = i%2 == 0
		t.gateways = append(t.gateways, s3Endpoint{c, m})
	}
	for _, g := range t.gateways {
		err := waitUntil(ctx, func(ctx context.Context) error {
			answer, err := g.Do(ctx, s3test.Request{Method: http.MethodPut, Path: "/" + bucket})
			if err == nil && answer.Status != http.StatusOK && answer.Code() != "BucketAlreadyOwnedByYou" {
				err = fmt.Errorf("%s: %s", g.member.Name, answer.Body)
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// killInCompletion is the name of the fault that kills a gateway while it completes a multipart upload.
const killInCompletion = "kill-gateway-in-completion"

// completionFault kills the gateway that completes the next multipart upload. Healing starts it again.
type completionFault struct {
	cluster *cluster.Cluster
	r       *rand.Rand
	// completing has the gateway that a client asks to complete an upload, just before it asks.
	completing <-chan *cluster.Member
	killed     *cluster.Member
}

// completionTime is longer than a gateway of an idle cluster needs to complete an upload.
const completionTime = 20 * time.Millisecond

func (f *completionFault) Name() string { return killInCompletion }

func (f *completionFault) Inject(ctx context.Context) error {
	select {
	case f.killed = <-f.completing:
	case <-ctx.Done():
		return fmt.Errorf("no client completes an upload: %w", ctx.Err())
	}
	sleep.For(ctx, time.Duration(f.r.Int64N(int64(completionTime))))
	f.killed.Kill()
	return nil
}

func (f *completionFault) Heal(ctx context.Context) error {
	if f.killed != nil {
		if err := f.killed.StartIfStopped(); err != nil {
			return err
		}
	}
	return f.cluster.WaitReady(ctx)
}

// allFaults returns the faults of package faults, and those that need to know what the clients do.
func allFaults(c *cluster.Cluster, r *rand.Rand, completing <-chan *cluster.Member) []Fault {
	all := faults.All(c, r)
	// After the faults of processes, so that a short campaign reaches it.
	at := slices.IndexFunc(all, func(f Fault) bool { return f.Name() == "kill-gateway" })
	return slices.Insert(all, at+1, Fault(&completionFault{cluster: c, r: r, completing: completing}))
}

// cleanEvery is how often a gateway is restarted while the run waits for abandoned uploads to end. A gateway looks for
// them when it starts, and then every hour.
const cleanEvery = 5 * time.Second

// endUploads lets the gateways delete the uploads that clients have abandoned, and then stops the gateways.
func (t *run) endUploads(ctx context.Context) error {
	// A process that has only just begun has no handler for signals yet.
	for _, g := range t.gateways {
		if err := g.waitUntilUp(ctx); err != nil {
			return err
		}
	}
	var last time.Time
	err := t.withClient(ctx, func(sdk *client.Client) error {
		return waitUntil(ctx, func(ctx context.Context) error {
			left, err := countUploads(ctx, sdk)
			if err != nil || left == 0 {
				return err
			}
			if time.Since(last) > cleanEvery {
				last = time.Now()
				g := t.gateways[0]
				if err := g.stop(); err != nil {
					return fatalError{err}
				}
				if err := errors.Join(g.member.WithArgs("--keep-uploads", "1ms").Start(), g.waitUntilUp(ctx)); err != nil {
					return fatalError{err}
				}
			}
			return fmt.Errorf("%d abandoned uploads and parts are left", left)
		})
	})
	for _, g := range t.gateways {
		err = errors.Join(err, g.stop())
	}
	return err
}

// waitUntilUp waits until the gateway answers.
func (g s3Endpoint) waitUntilUp(ctx context.Context) error {
	return waitUntil(ctx, func(ctx context.Context) error {
		_, err := g.Do(ctx, s3test.Request{Method: http.MethodHead, Path: "/"})
		return err
	})
}

// stop ends the gateway, which must be up, as an operator does.
func (g s3Endpoint) stop() error {
	if err := g.member.Stop(); err != nil {
		return fmt.Errorf("%s did not end well: %w; %s", g.member.Name, err, g.member.LogTail())
	}
	return nil
}

func countUploads(ctx context.Context, sdk *client.Client) (n int, err error) {
	for _, prefix := range []string{"upload/", "part/"} {
		for _, err := range sdk.List(ctx, s3.StateBucket, client.WithPrefix(prefix)) {
			if err != nil {
				return n, err
			}
			n++
		}
	}
	return n, nil
}
