package movein

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/minioimport"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/disks"
	"github.com/ashlar/ashlar/internal/advice"
	"github.com/ashlar/ashlar/internal/miniofolder"
	"github.com/ashlar/ashlar/protocol"
)

// Config describes a start in MinIO mode.
type Config struct {
	// Source has all data folders. HasMinIOData means that MinIO has used one of them.
	Source       s3.MinIOFolders
	HasMinIOData bool
	// Variables are MinIO's environment variables.
	Variables map[string]string
	// Parity is the value of ParityVariable.
	Parity string
	// Choice is empty, or a value that a Refusal has offered.
	Choice string
	// Place completes the commands that are printed.
	Place advice.Place
}

// Mover does what a start must do about MinIO's data. Only Obstacle may be called concurrently.
type Mover struct {
	cfg    Config
	server Server
	// checked is what Check has counted, or nil.
	checked *size
	// needsFinalization means that Run has found the cluster below freeingLevel.
	needsFinalization bool
	obstacle          atomic.Pointer[protocol.Obstacle]
}

// New touches no folder.
func New(cfg Config) (*Mover, error) {
	if !choicePattern.MatchString(cfg.Choice) {
		return nil, protocol.Errorf(protocol.InvalidArgument, "%s (--move) must be a value that a refused start has printed, not %s; start without it to see the choices",
			ChoiceVariable, protocol.Quote(cfg.Choice))
	}
	cfg.Source.Folders = slices.Clone(cfg.Source.Folders)
	for i, folder := range cfg.Source.Folders {
		path, err := filepath.Abs(folder)
		if err != nil {
			return nil, err
		}
		cfg.Source.Folders[i] = path
	}
	m := &Mover{cfg: cfg}
	m.holdClients("the server is starting, and waits for the cluster")
	return m, nil
}

// Obstacle says why clients must wait. It is nil once Run has succeeded.
func (m *Mover) Obstacle() *protocol.Obstacle { return m.obstacle.Load() }

func (m *Mover) holdClients(why string) {
	m.obstacle.Store(&protocol.Obstacle{Why: why, Next: "wait; the server's log shows the progress"})
}

func (m *Mover) disks() (disks []string) {
	for _, folder := range m.cfg.Source.Folders {
		disks = append(disks, filepath.Join(folder, StoreFolder))
	}
	return disks
}

func (m *Mover) where() string { return strings.Join(m.cfg.Source.Folders, " ") }

// command returns an `ashlar` command on the data folders, as the reader of the log can run it.
func (m *Mover) command(words ...string) string {
	return m.cfg.Place.CompleteSteps(advice.Run("", slices.Concat(words, m.cfg.Source.Folders)...))[0].Command
}

// open also returns the state of the folders, without the fingerprint, which takes long.
func open(ctx context.Context, source s3.MinIOFolders) (*miniofolder.Store, sourceState, error) {
	store, err := miniofolder.Open(ctx, miniofolder.Config(source))
	if err != nil {
		return nil, sourceState{}, err
	}
	start, err := store.LastStart()
	return store, sourceState{LastStart: start, Missing: store.Layout().Missing}, err
}

func (m *Mover) refuseUnreadable(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if errors.Is(err, miniofolder.ErrRunning) {
		return refuse(err.Error())
	}
	choices := []string{m.describeWayBack()}
	if !HasFreed(m.disks()) {
		choices = append(choices, "If MinIO has drives on other machines, or only MinIO can read these, "+OnlineImport+".")
	}
	return refuse(fmt.Sprintf("cannot move in MinIO's data in %s: %v", m.where(), err), choices...)
}

// NeedsCheck reports whether this start would create a store beside MinIO's data.
func (m *Mover) NeedsCheck() bool { return m.cfg.HasMinIOData && !disks.HasAnyStore(m.disks()) }

// Check refuses a move that cannot succeed, or would take too long. It changes nothing.
func (m *Mover) Check(ctx context.Context, log *slog.Logger) error {
	m.holdClients(reading)
	store, now, err := open(ctx, m.cfg.Source)
	if err != nil {
		return m.refuseUnreadable(ctx, err)
	}
	mayRefuse := m.cfg.Choice != anyway
	total, err := survey{
		Mover: m, store: store, log: log, redundancy: m.planRedundancy(ctx, store), free: m.freeChoice(store, now),
		checksSpace: mayRefuse, checksKey: mayRefuse,
	}.run(ctx)
	if err == nil {
		m.checked = &total
	}
	return err
}

// Run returns nil when clients may be served. It can be repeated. c needs the role admin.
func (m *Mover) Run(ctx context.Context, c *client.Client, log *slog.Logger) (err error) {
	defer func() {
		if err == nil {
			m.obstacle.Store(nil)
		}
	}()
	rec, err := loadRecord(ctx, c)
	if err != nil {
		return err
	}
	r := &run{Mover: m, client: c, log: log, record: rec}
	if m.cfg.HasMinIOData {
		err = r.moveOrCompare(ctx)
	} else {
		err = r.checkFinished(ctx)
	}
	if err != nil {
		return err
	}
	return r.checkSafeguards(ctx, minioimport.FindDisabledRoot(m.cfg.Variables)) // The variable may be newer than MinIO's last start.
}

func (r *run) moveOrCompare(ctx context.Context) (err error) {
	r.holdClients(reading)
	isUsed := r.record.Phase == serving
	if r.record.Phase == "" {
		if isUsed, err = hasBuckets(ctx, r.client); err != nil {
			return err
		}
	}
	if isUsed {
		err = r.checkUnchanged(ctx)
	} else {
		err = r.move(ctx)
	}
	if err == nil {
		r.remind()
	}
	return err
}

// run is one call of Mover.Run.
type run struct {
	*Mover
	client *client.Client
	log    *slog.Logger
	record *record

	// The rest is set during a move. credit is as in survey.
	store      *miniofolder.Store
	redundancy Redundancy
	credit     int64
	// verifier is nil unless originals are freed on the way.
	verifier *verifier
	gain     gain
}

func hasBuckets(ctx context.Context, c *client.Client) (bool, error) {
	for b, err := range c.ListBuckets(ctx) {
		if err != nil || b.Name != protocol.GatewayBucket && b.Name != protocol.BackupBucket {
			return true, err
		}
	}
	return false, nil
}

func (r *run) remind() {
	switch free := r.command("minio", "free"); {
	case r.record.Freeing != nil:
		r.log.Warn("the deletion of MinIO's files was interrupted; finish it", "command", free+" --yes")
	case r.record.IsFreed:
		r.log.Info("MinIO's remaining files are not served; this command lists them", "command", free)
	case r.record.Phase == serving:
		r.log.Info("MinIO's files stay as a way back; when you trust the copy, verify it and free their space", "command", free)
	}
	if r.record.Problems > 0 {
		r.log.Warn("the move from MinIO has left something out; this command lists it, and copies nothing. "+importWarning,
			"problems", r.record.Problems, "command", r.command("import", "--dry-run"))
	}
}
