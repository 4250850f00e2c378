package movein

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"slices"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/backup/importrecord"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/protocol"
)

const (
	// recordName is an object in protocol.GatewayBucket. It is stored inline, so reading it needs no blockserver.
	recordName = importrecord.MoveObject
	// An unfinished move has movingFormat.
	recordFormat, movingFormat = 1, 2
	maxRecordSize              = 64 << 10
	// maxSaveDelay is how long an order or a stop waits for a write of the record that is under way.
	maxSaveDelay = 5 * time.Second
)

// phase is empty if the store has no record.
type phase string

const (
	// copying means that no client has been served. Release 0.7 copied the objects then, and called its last step "copied".
	copying phase = "copying"
	// servingBoth means that clients are served from both stores. From then on, the cursor never goes back.
	servingBoth phase = "serving-both"
	serving     phase = "serving"
)

type record struct {
	Format int   `json:"format"`
	Phase  phase `json:"phase"`
	// Seen is the state of MinIO's folders that was copied, or that the operator has accepted.
	Seen sourceState `json:"seen"`
	// Complete is the fingerprint of which every version was copied, with all its attributes. It is empty if there is none.
	Complete string `json:"complete,omitempty"`
	// Total is what MinIO had when the move began, or when it was last restarted. It is nil until that is counted, and fits.
	Total  *size  `json:"total,omitempty"`
	Passed passed `json:"passed,omitzero"`
	// Emptied has the buckets ahead of the cursor that have moved, because clients have deleted all their objects.
	Emptied []string `json:"emptied,omitempty"`
	// Vanished counts the versions that an earlier Total had more than this one.
	Vanished int64 `json:"vanished,omitempty"`
	// Expansion is the space that the copies take for each byte of size.weight.
	Expansion float64 `json:"expansion,omitempty"`
	// HasGaps means that the copy may lack something. A version without a copy was then not necessarily deleted by a client.
	HasGaps bool `json:"gaps,omitempty"`
	// Troubled is how many versions the passed names with a problem have, of which Passed.Size may lack any.
	// HasUncountedGaps means that an unknown number is missing besides, as in a folder that the operator has skipped.
	Troubled         int64 `json:"troubled,omitempty"`
	HasUncountedGaps bool  `json:"uncounted_gaps,omitempty"`
	// MayBeRepaired means that release 0.7 has stopped at damaged files, which the operator may have replaced since.
	MayBeRepaired bool `json:"may_be_repaired,omitempty"`
	// IsPaused, IgnoresSpace and FreesOnTheWay are the operator's choices.
	IsPaused      bool `json:"paused,omitempty"`
	IgnoresSpace  bool `json:"ignores_space,omitempty"`
	FreesOnTheWay bool `json:"frees_on_the_way,omitempty"`
	// FreeingStops counts how often freeing was stopped. It changes the codes of the choices, which may still be in the environment.
	FreeingStops int `json:"freeing_stops,omitempty"`
	// Batch commits the plan for the originals of the last batch. Freeing has dealt with all names up to Compared.
	Batch    string     `json:"batch,omitempty"`
	Compared objectName `json:"compared,omitzero"`
	// Offered is the choice that accepts the losses of the last pass with SkipFailed. Other passes do not find them all.
	Offered string `json:"offered,omitempty"`
	// Accepted names the settings of MinIO's server whose loss the operator has accepted.
	Accepted []string `json:"accepted,omitempty"`
	// Origins is MinIO's stored setting cors_allow_origin, if that has allowed only some.
	Origins string `json:"origins,omitempty"`
	// Problems counts what the move has left out.
	Problems int `json:"problems,omitempty"`
	// IsFreed means that MinIO's folders no longer have all that they had. Freeing is set until that deletion is finished.
	IsFreed bool     `json:"freed,omitempty"`
	Freeing *freeing `json:"freeing,omitempty"`
	// Deletions counts the committed plans. The marker on each drive gets the same number before a plan is executed.
	Deletions int64 `json:"deletions,omitempty"`
	// DoubtsCopies means that a copy has failed its verification, or may have, so copies are verified even if nothing more is freed.
	DoubtsCopies bool `json:"doubts_copies,omitempty"`
	// DoubtsPassed means that the passed names whose originals remain must be verified again.
	DoubtsPassed bool `json:"doubts_passed,omitempty"`
	// CodeAfterMs is the cluster's own delay of background coding, while the move has replaced it.
	CodeAfterMs *uint64 `json:"code_after_ms,omitempty"`

	version client.Version
}

// passed is the move's cursor, with the part of record.Total that lies behind it.
type passed struct {
	// All names up to Last are Ashlar's, except those that moving.Move keeps.
	Last objectName `json:"last,omitzero"`
	// Size also counts the originals after Last that are freed, or in record.Emptied.
	Size size `json:"size"`
}

func (r *record) isUnfinished() bool { return r.Phase != "" && r.Phase != serving }

// hasCopiedAllPassed reports whether a passed version without a copy must have been deleted or replaced by a client.
func (r *record) hasCopiedAllPassed() bool { return !r.HasGaps && r.Vanished == 0 }

// countUnpassed returns how many versions were counted, and have not been seen by the cursor.
func (r *record) countUnpassed() int64 { return r.Total.Versions + r.Vanished - r.Passed.Size.Versions }

// setTotal keeps a later count from hiding what the cursor has missed.
func (r *record) setTotal(total size) {
	if r.Total != nil {
		r.Vanished = max(r.Total.Versions+r.Vanished-total.Versions, 0)
	}
	r.Total = &total
}

// restart makes the move count and compare all that MinIO's folders have now. Once clients were served, it copies only what the
// cursor has not passed.
func (r *record) restart() {
	r.Complete = ""
	r.Total = nil
	r.Vanished = 0
	r.dropPlan()
	if r.Phase == servingBoth {
		r.HasGaps, r.HasUncountedGaps = true, true
		return
	}
	r.Phase = copying
	r.Passed = passed{}
}

// dropPlan leaves an interrupted deletion unfinished, so that the remaining originals are compared again.
func (r *record) dropPlan() {
	r.Batch = ""
	r.Compared = objectName{}
}

// stopFreeing leaves the rest of an interrupted deletion to `ashlar minio free`. Freeing may have stopped at a bad copy that
// is not recorded, so the move goes on verifying copies.
func (r *record) stopFreeing() {
	if !r.FreesOnTheWay {
		return
	}
	r.FreesOnTheWay = false
	r.FreeingStops++
	r.DoubtsCopies = true
	r.DoubtsPassed = true
	r.dropPlan()
}

// end drops what only an unfinished move needs.
func (r *record) end() {
	r.Format = recordFormat
	r.Phase = serving
	r.Seen.Drives = nil
	r.IsPaused = false
	r.Emptied = nil
	r.Compared = objectName{}
}

// sourceState has what miniofolder reports under these names.
type sourceState struct {
	LastStart   string `json:"last_start"`
	Fingerprint string `json:"fingerprint"`
	// Visible is the fingerprint of what clients can see. It is empty if that is unknown, as in a record of release 0.6.
	Visible string `json:"visible,omitempty"`
	Missing int    `json:"missing,omitempty"`
	// Drives is LastStart for each drive. Only an unfinished move has it.
	Drives []string `json:"drives,omitempty"`
}

// showsRunSince reports whether MinIO may have run. The loss of a drive changes LastStart too, but not the other drives.
func (s sourceState) showsRunSince(before sourceState) bool {
	if len(before.Drives) == 0 {
		return s.LastStart != before.LastStart
	}
	return slices.ContainsFunc(s.Drives, func(drive string) bool { return !slices.Contains(before.Drives, drive) })
}

// freeing commits a plan, which is valid until MinIO starts again.
type freeing struct {
	Plan      string `json:"plan"`
	LastStart string `json:"last_start"`
	Drives    int    `json:"drives"`
	Counts    Counts `json:"counts"`
	// IsExecuted means that the files of the plan are deleted.
	IsExecuted bool `json:"executed,omitempty"`
}

func loadRecord(ctx context.Context, c *client.Client) (*record, error) {
	object, err := c.Get(ctx, protocol.GatewayBucket, recordName)
	if isAbsent(err) {
		return &record{Format: recordFormat}, nil
	}
	if err != nil {
		return nil, err
	}
	defer object.Close()
	content, err := io.ReadAll(io.LimitReader(object, maxRecordSize))
	if err != nil {
		return nil, err
	}
	r := &record{version: object.Object().Version}
	if json.Unmarshal(content, r) != nil || r.Format != recordFormat && r.Format != movingFormat {
		return nil, protocol.Errorf(protocol.Unsupported, "a newer release has recorded the move from MinIO in %s/%s; use that release",
			protocol.GatewayBucket, recordName)
	}
	return r, nil
}

func isAbsent(err error) bool {
	return errors.Is(err, client.ErrNotFound) || protocol.KindOf(err) == protocol.NoSuchBucket
}

// save fails if another process has changed the record since it was loaded.
func (r *record) save(ctx context.Context, c *client.Client) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	// An order cancels ctx, and then reads the record. A write that was given up could be applied after that reading.
	saving, cancel := sleep.WithGrace(ctx, maxSaveDelay)
	defer cancel()
	content, _ := json.Marshal(r) // It has only numbers and text.
	condition := client.IfAbsent()
	if !r.version.IsZero() {
		condition = client.IfVersion(r.version)
	}
	o, err := c.Put(saving, protocol.GatewayBucket, recordName, bytes.NewReader(content), condition)
	if err == nil {
		r.version = o.Version
	}
	return err
}
