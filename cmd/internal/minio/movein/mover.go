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
	"github.com/ashlar/ashlar/client/s3/moving"
	"github.com/ashlar/ashlar/cmd/internal/minio/minioimport"
	"github.com/ashlar/ashlar/cmd/internal/report/movestatus"
	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/internal/minio/miniofolder"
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
	// Choice is empty, movestatus.Pause, or a value that a Refusal or a blocked move has offered.
	Choice string
	// Place completes the commands that are printed.
	Place advice.Place
}

// Mover does what a server must do about MinIO's data. Check, Run and Copy are called in this order. Obstacle, Status, Obey,
// NoteRequest, NeedsAllSpace and LendsReserve may be called at any time.
type Mover struct {
	cfg    Config
	server Server
	// unfinished is nil unless Run has left objects for Copy. It and log are set before isStarted.
	unfinished *run
	origins    []string
	log        *slog.Logger
	isStarted  atomic.Bool

	orders chan order
	// stopped is closed when Copy has returned.
	stopped chan struct{}
	shown   display
	load    clientLoad
}

// New touches no folder.
func New(cfg Config) (*Mover, error) {
	if !choicePattern.MatchString(cfg.Choice) {
		return nil, protocol.Errorf(protocol.InvalidArgument, "%s (--move) must be pause, or a value that a refused start or a blocked move has printed, not %s; start without it to see the choices",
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
	return &Mover{cfg: cfg, orders: make(chan order), stopped: make(chan struct{})}, nil
}

// Obstacle says why clients must wait. It is nil once Run has succeeded.
func (m *Mover) Obstacle() *protocol.Obstacle {
	if m.isStarted.Load() {
		return nil
	}
	return &protocol.Obstacle{Why: "the server is starting", Next: "wait; the server's log shows what for"}
}

// Move returns who owns which name, or nil if no object is left to move. Run must have succeeded.
func (m *Mover) Move() *moving.Move {
	if m.unfinished == nil {
		return nil
	}
	return m.unfinished.move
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
	return store, sourceState{LastStart: start, Missing: store.Layout().Missing, Drives: store.LastStartOfDrives()}, err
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

// Check refuses a move that cannot begin. It changes nothing, and reads only a sample of the objects.
func (m *Mover) Check(ctx context.Context) error {
	store, _, err := open(ctx, m.cfg.Source)
	if err != nil {
		return m.refuseUnreadable(ctx, err)
	}
	if m.cfg.Choice == anyway {
		return nil
	}
	return m.checkKey(ctx, store)
}

// Run returns nil when clients may be served. It copies no object, and can be repeated. c needs the role admin.
func (m *Mover) Run(ctx context.Context, c *client.Client, log *slog.Logger) error {
	ctx = moving.Context(ctx)
	rec, err := loadRecord(ctx, c)
	if err != nil {
		return err
	}
	r := &run{Mover: m, client: c, log: log, record: rec, choice: m.cfg.Choice}
	if m.cfg.HasMinIOData {
		err = r.beginOrCompare(ctx)
	} else {
		err = r.checkFinished(ctx)
	}
	if err != nil {
		return err
	}
	// The variable may be newer than MinIO's last start.
	if err := r.checkSafeguards(ctx, minioimport.FindDisabledRoot(m.cfg.Variables)); err != nil {
		return err
	}
	r.keepOrigins()
	if rec.isUnfinished() {
		m.unfinished = r
		r.show(r.findState())
	} else {
		r.show(movestatus.Ended)
	}
	m.log = log
	m.isStarted.Store(true)
	return nil
}

func (r *run) beginOrCompare(ctx context.Context) (err error) {
	isUsed := r.record.Phase == serving
	if r.record.Phase == "" {
		if isUsed, err = hasBuckets(ctx, r.client); err != nil {
			return err
		}
	}
	if !isUsed {
		return r.begin(ctx)
	}
	if err := r.checkUnchanged(ctx); err != nil {
		return err
	}
	r.remind()
	return nil
}

// run is one call of Mover.Run, and the copy that follows it. One goroutine at a time uses it.
type run struct {
	*Mover
	client *client.Client
	log    *slog.Logger
	record *record
	// choice is the operator's latest, from the environment or from an order.
	choice string

	// The rest is set during a move.
	move       *moving.Move
	store      *miniofolder.Store
	redundancy Redundancy
	// census is nil unless MinIO's objects were counted since the cursor last moved. lastCensus may be older.
	census, lastCensus *census
	// hasFilled means that the copy has stopped for lack of space, so the rest must be counted again.
	hasFilled bool
	// until is the name after which the move pauses, or nil.
	until *objectName
	// logged is the trouble that the log has last named.
	logged string
	// verifier is nil unless originals are freed on the way.
	verifier *verifier
	gain     gain
	// freedStep is the step of the move up to which the originals of changed names were dealt with.
	freedStep uint64
	postponed postponed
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
