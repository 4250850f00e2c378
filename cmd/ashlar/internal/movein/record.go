package movein

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/importrecord"
	"github.com/ashlar/ashlar/protocol"
)

const (
	// recordName is an object in protocol.GatewayBucket. It is stored inline, so reading it needs no blockserver.
	recordName   = importrecord.MoveObject
	recordFormat = 1
)

// phase is empty if the store has no record.
type phase string

const (
	copying phase = "copying"
	// copied means that only the lifecycle rules are missing.
	copied  phase = "copied"
	serving phase = "serving"
)

type record struct {
	Format int   `json:"format"`
	Phase  phase `json:"phase"`
	// Seen is the state of MinIO's folders that was copied, or that the operator has accepted.
	Seen sourceState `json:"seen"`
	// Complete is the fingerprint of which every version was copied, with all its attributes. It is empty if there is none.
	Complete string `json:"complete,omitempty"`
	// Total is what MinIO had when the move began, or when it was last restarted. It is nil until that is counted.
	Total  *size  `json:"total,omitempty"`
	Passed passed `json:"passed,omitzero"`
	// MayBeRepaired means that the move has stopped at damaged files, which the operator may have replaced since.
	MayBeRepaired bool `json:"may_be_repaired,omitempty"`
	// FreesOnTheWay is the operator's choice. Batch commits the plan for the originals of the last batch.
	FreesOnTheWay bool   `json:"frees_on_the_way,omitempty"`
	Batch         string `json:"batch,omitempty"`
	// Offered is the choice that accepts the losses of the last pass with SkipFailed. Other passes do not find them all.
	// In the phase copied, after files were freed, it accepts the losses of the settings.
	Offered string `json:"offered,omitempty"`
	// Accepted names the settings of MinIO's server whose loss the operator has accepted.
	Accepted []string `json:"accepted,omitempty"`
	// Problems counts what the move has left out.
	Problems int `json:"problems,omitempty"`
	// IsFreed means that MinIO's folders no longer have all that they had. Freeing is set until that deletion is finished.
	IsFreed bool     `json:"freed,omitempty"`
	Freeing *freeing `json:"freeing,omitempty"`
	// Deletions counts the committed plans. The marker on each drive gets the same number before a plan is executed.
	Deletions int64 `json:"deletions,omitempty"`
	// DoubtsCopies means that a copy has failed its verification, or may have, so copies are verified even if nothing more is freed.
	DoubtsCopies bool `json:"doubts_copies,omitempty"`
	// CodeAfterMs is the cluster's own delay of background coding, while the move has replaced it.
	CodeAfterMs *uint64 `json:"code_after_ms,omitempty"`

	version client.Version
}

// passed is the part of record.Total that the next pass does not list.
type passed struct {
	// All names up to Last are copied, with all their attributes.
	Last objectName `json:"last,omitzero"`
	// Size also counts the freed originals after Last.
	Size size `json:"size"`
}

// restart makes the move count and compare all that MinIO's folders have now.
func (r *record) restart() {
	r.Phase = copying
	r.Complete = ""
	r.Total = nil
	r.Passed = passed{}
	r.Batch = ""
}

// stopFreeing leaves the rest of an interrupted deletion to `ashlar minio free`. Freeing may have stopped at a bad copy that
// is not recorded, so the move goes on verifying copies, including those of that deletion.
func (r *record) stopFreeing() {
	if !r.FreesOnTheWay {
		return
	}
	r.FreesOnTheWay = false
	r.DoubtsCopies = true
	if r.Batch != "" {
		r.restart()
	}
}

// sourceState has what miniofolder reports under these names.
type sourceState struct {
	LastStart   string `json:"last_start"`
	Fingerprint string `json:"fingerprint"`
	// Visible is the fingerprint of what clients can see. It is empty if that is unknown, as in a record of release 0.6.
	Visible string `json:"visible,omitempty"`
	Missing int    `json:"missing,omitempty"`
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
	content, err := io.ReadAll(io.LimitReader(object, protocol.MaxInlineSize))
	if err != nil {
		return nil, err
	}
	r := &record{version: object.Object().Version}
	if json.Unmarshal(content, r) != nil || r.Format != recordFormat {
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
	content, _ := json.Marshal(r) // It has only numbers and text.
	condition := client.IfAbsent()
	if !r.version.IsZero() {
		condition = client.IfVersion(r.version)
	}
	o, err := c.Put(ctx, protocol.GatewayBucket, recordName, bytes.NewReader(content), condition)
	if err == nil {
		r.version = o.Version
	}
	return err
}
