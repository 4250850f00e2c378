package torture

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/history"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/protocol/rpc"
	"github.com/ashlar/ashlar/protocol/trust"
)

// Config describes a run.
type Config struct {
	// Binary is the ashlar command.
	Binary string
	// Previous is the command of the last release, or "". With it, the cluster begins on that release, and meets its
	// fault after an upgrade. Then it goes back, is upgraded again, and is finalized. The clients work all the time.
	Previous string
	// Dir gets the data, logs and history of the run.
	Dir  string
	Seed uint64
	// Bed is the cluster's setup. Fault names the faults to inject, joined by +.
	Bed   Bed
	Fault string
	// Load is how long the clients work at least. The fault lasts less than half of it.
	Load time.Duration
	// Clients use the SDK, and S3Clients the gateways. Each runs Rate operations per second.
	Clients, S3Clients int
	Rate               float64
	// Codes gives the bucket erasure codes, which change during the run. It needs CodedNodes blockservers.
	Codes bool
	// Log receives progress messages; nil means none.
	Log func(format string, args ...any)
}

// healTimeout bounds injecting and healing.
const healTimeout = 3 * time.Minute

// run is the state of one run.
type run struct {
	cfg     Config
	r       *rand.Rand
	cluster *cluster.Cluster
	keys    *sharedKeys
	record  *history.Recorder
	workers []*worker
	faults  []Fault
	// archive has the objects of a run with codes that are not in the history.
	archive digests

	gateways []s3Endpoint
	etags    *etags
	// completing has the gateway that is about to complete an upload.
	completing chan *cluster.Member

	mu        sync.Mutex
	surprises []error
	phases    []phase
}

// phase is the time of one fault, on the history's clock.
type phase struct {
	fault              string
	from, heal, healed int64
	// alone: one of the faults was not possible at the same time as the others.
	alone bool
}

// Run does one run. After an error the result has what was measured before it.
func Run(ctx context.Context, cfg Config) (*Result, error) {
	if cfg.Log == nil {
		cfg.Log = func(string, ...any) {}
	}
	if err := os.MkdirAll(cfg.Dir, 0o700); err != nil {
		return nil, err
	}
	t := &run{
		cfg: cfg, r: rand.New(rand.NewPCG(cfg.Seed, 1)), keys: newKeys(),
		record: history.NewRecorder(), etags: newETags(), completing: make(chan *cluster.Member),
	}
	err := t.runAll(ctx)
	ops := t.record.Operations()
	result := t.result(ops)
	err = errors.Join(append(t.surprises, err)...)
	result.Verdict = history.Check(ops, 0, cfg.Dir)
	err = errors.Join(err, result.Verdict.Err())
	if saving := history.Save(filepath.Join(cfg.Dir, historyFile), ops); saving != nil {
		err = errors.Join(err, saving)
	}
	return result, err
}

// historyFile is the history of a run, one line of JSON per operation.
const historyFile = "history.jsonl"

func (t *run) runAll(ctx context.Context) (err error) {
	if t.cluster, err = startCluster(ctx, t.cfg.Bed, cmp.Or(t.cfg.Previous, t.cfg.Binary), t.cfg.Dir); err != nil {
		return err
	}
	defer t.cluster.Stop()
	if err := t.removeGrace(ctx); err != nil {
		return fmt.Errorf("set the grace: %w", err)
	}
	if err := t.startCoding(ctx); err != nil {
		return fmt.Errorf("set the code: %w", err)
	}
	t.faults = allFaults(t.cluster, t.r, t.completing)
	fault, err := findFault(t.faults, t.cfg.Fault)
	if err != nil {
		return err
	}
	t.cfg.Log("seed %d on %s: %s", t.cfg.Seed, t.cfg.Bed.Name, fault.Name())
	if err := t.runLoad(ctx, fault); err != nil {
		return err
	}
	return t.checkAll(ctx)
}

// runLoad lets the clients work while the fault is injected and healed, and while the
// leader is stopped for a moment.
func (t *run) runLoad(ctx context.Context, fault Fault) (err error) {
	stop := make(chan struct{})
	var working sync.WaitGroup
	var direct *rpc.Client
	defer func() {
		close(stop)
		working.Wait()
		if direct != nil {
			direct.Close()
		}
		for _, w := range t.workers {
			err = errors.Join(err, w.sdk.Close())
		}
	}()
	if err := t.startWorkers(ctx); err != nil {
		return err
	}
	for _, w := range t.workers {
		working.Go(func() { w.run(stop) })
	}
	if err := t.openGateways(ctx); err != nil {
		return err
	}
	for i := range t.cfg.S3Clients {
		w := t.newS3Worker(t.cfg.Clients + i)
		working.Go(func() { w.run(stop) })
	}
	if t.cfg.Codes {
		working.Go(func() { t.changeCodes(t.workers[0].sdk, stop) })
	}
	direct = t.startDirectReaders(&working, stop)
	began, tenth := time.Now(), t.cfg.Load/10
	sleep.For(ctx, tenth)
	inject := t.injectFault
	if t.cfg.Previous != "" {
		inject = t.injectDuringUpgrade
	}
	if err := inject(ctx, fault, 4*tenth); err != nil {
		return err
	}
	sleep.For(ctx, tenth)
	stopped, err := findFault(t.faults, stopLeader)
	if err != nil {
		return err
	}
	if err := t.injectFault(ctx, stopped, min(3*tenth, 500*time.Millisecond+time.Duration(t.r.Int64N(int64(2500*time.Millisecond))))); err != nil {
		return err
	}
	sleep.For(ctx, max(tenth, t.cfg.Load-time.Since(began)))
	if t.cfg.Codes && ctx.Err() == nil {
		return t.checkCodedWrites()
	}
	return ctx.Err()
}

// startWorkers creates the clients of the SDK. Each writes once before anything breaks.
func (t *run) startWorkers(ctx context.Context) error {
	c := newContents(t.cfg.Seed, t.cfg.Codes)
	for i := range t.cfg.Clients {
		sdk, err := t.cluster.Client(ctx)
		if err != nil {
			return err
		}
		w := &worker{
			pacer: t.newPacer(i), id: i, sdk: sdk, keys: t.keys, contents: c, record: t.record, surprise: t.addSurprise,
		}
		w.careful = true
		t.workers = append(t.workers, w)
		err = waitUntil(ctx, func(ctx context.Context) error {
			first := w.doOperation(ctx, history.Operation{Client: i, Verb: history.Put, Key: fmt.Sprintf("p9998/k%d", i), Level: history.Linearizable})
			if first.Outcome != history.Done {
				return fmt.Errorf("client %d cannot write to a whole cluster: %s", i, first.Error)
			}
			return nil
		})
		if err != nil {
			return err
		}
		w.careful = false
	}
	return nil
}

// allClients is the number of clients that work during the faults. Their ids are below it.
func (t *run) allClients() int { return t.cfg.Clients + t.cfg.S3Clients }

func (t *run) newPacer(id int) pacer {
	return pacer{r: rand.New(rand.NewPCG(t.cfg.Seed, uint64(1000+id))), pause: time.Duration(float64(time.Second) / t.cfg.Rate)}
}

func (t *run) newS3Worker(id int) *s3Worker {
	return &s3Worker{
		pacer: t.newPacer(id), id: id, gateways: t.gateways, keys: t.keys, contents: newContents(t.cfg.Seed, t.cfg.Codes), etags: t.etags,
		record: t.record, surprise: t.addSurprise, completing: t.completing,
	}
}

// startDirectReaders starts one directReader for each metaserver.
func (t *run) startDirectReaders(working *sync.WaitGroup, stop <-chan struct{}) *rpc.Client {
	caller := rpc.NewClient(rpc.ClientConfig{Cluster: t.workers[0].sdk.Cluster(), Timeout: 2 * directTimeout, Trust: t.cluster.Trust(), Servers: trust.Meta})
	for i, m := range t.cluster.Meta {
		for j := range directEach {
			d := &directReader{
				id: directFirst + directEach*i + j, address: m.Address, rpc: caller, r: rand.New(rand.NewPCG(t.cfg.Seed, uint64(2000+10*i+j))),
				keys: t.keys, record: t.record, pause: 150 * time.Millisecond,
			}
			working.Go(func() { d.run(stop) })
		}
	}
	return caller
}

// injectFault keeps a fault in force for a while and records the time.
func (t *run) injectFault(ctx context.Context, f Fault, force time.Duration) error {
	p := phase{fault: f.Name(), from: t.record.Now()}
	bounded, cancel := context.WithTimeout(ctx, healTimeout)
	defer cancel()
	if err := f.Inject(bounded); err != nil {
		return errors.Join(fmt.Errorf("inject %s: %w", f.Name(), err), f.Heal(bounded))
	}
	if b, ok := f.(*combinedFault); ok && len(b.missed) > 0 {
		p.alone = true
		t.cfg.Log("  not in force beside it: %s", strings.Join(b.missed, "; "))
	}
	sleep.For(ctx, force)
	p.heal = t.record.Now()
	err := f.Heal(bounded)
	p.healed = t.record.Now()
	t.phases = append(t.phases, p)
	if err != nil {
		return fmt.Errorf("heal %s: %w", f.Name(), err)
	}
	return nil
}

// injectDuringUpgrade is injectFault for a run with Config.Previous.
func (t *run) injectDuringUpgrade(ctx context.Context, f Fault, force time.Duration) error {
	if err := t.install(ctx, t.cfg.Binary); err != nil {
		return fmt.Errorf("upgrade: %w", err)
	}
	if err := t.injectFault(ctx, f, force); err != nil {
		return err
	}
	if err := t.install(ctx, t.cfg.Previous); err != nil {
		return fmt.Errorf("go back: %w", err)
	}
	if err := t.install(ctx, t.cfg.Binary); err != nil {
		return fmt.Errorf("upgrade again: %w", err)
	}
	return t.cluster.FinalizeUpgrade(ctx)
}

// install lets the clients work with binary for a while. Every server must still run afterwards.
func (t *run) install(ctx context.Context, binary string) error {
	if err := t.cluster.Install(ctx, binary); err != nil {
		return err
	}
	for _, g := range t.gateways {
		if err := g.waitUntilUp(ctx); err != nil {
			return err
		}
	}
	t.cfg.Log("  all servers run %s", binary)
	sleep.For(ctx, t.cfg.Load/10)
	return t.cluster.WaitReady(ctx)
}

func (t *run) addSurprise(err error) {
	const most = 20
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.surprises) < most {
		t.surprises = append(t.surprises, fmt.Errorf("an error that no fault excuses: %w", err))
	}
}

// withClient runs fn with a client that is closed afterwards.
func (t *run) withClient(ctx context.Context, fn func(*client.Client) error) error {
	sdk, err := t.cluster.Client(ctx)
	if err != nil {
		return err
	}
	return errors.Join(fn(sdk), sdk.Close())
}
