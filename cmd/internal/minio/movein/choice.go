package movein

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/internal/minio/miniofolder"
	"github.com/ashlar/ashlar/protocol"
)

// ChoiceVariable sets Config.Choice. Refusals name it and not its flag, because a stopped container runs no commands,
// and Bitnami's has no command line.
const ChoiceVariable = "ASHLAR_MINIO_MOVE"

const (
	// StoreFolder is the subfolder of a MinIO data folder in which Ashlar stores its data. No bucket can have this
	// name. It is not hidden, because `ashlar server` would treat a folder with only hidden files as a new disk.
	StoreFolder = miniofolder.AshlarFolder
	// OldStorePrefix begins the name of a store that was set aside.
	OldStorePrefix = StoreFolder + "-old-"

	anyway = "anyway"

	// OnlineImport is the advice for a store that cannot move in.
	OnlineImport = "keep MinIO running, start Ashlar on other disks, and copy with `ashlar import http://MINIO:9000 --source-key FILE` " +
		"(see docs/start/from-minio-online.md)"
	// AddKeyLater is the advice for a store that has moved in without MinIO's KMS key.
	AddKeyLater = "rename " + StoreFolder + " in each data folder to " + OldStorePrefix + "unencrypted, and start with the key; " +
		"the move begins again, without what clients have written to Ashlar"
	importWarning = "Without --dry-run, it would bring back the objects, buckets and users that clients have deleted"
)

var choicePattern = regexp.MustCompile(`^(|anyway|pause|(accept|skip|keep|again|free)-[0-9a-f]{8})$`)

// choiceFor returns the value that chooses verb in the situation that facts describe.
func choiceFor(verb string, facts ...any) string {
	sum := sha256.Sum256(fmt.Appendln([]byte(verb), facts...))
	return fmt.Sprintf("%s-%x", verb, sum[:4])
}

func offer(purpose, choice string) string {
	return fmt.Sprintf("To %s, start with the environment variable %s=%s", purpose, ChoiceVariable, choice)
}

func offerAgain(cluster protocol.ID) string {
	return offer("set Ashlar's store aside and copy MinIO's data again", choiceFor("again", cluster))
}

func (m *Mover) describeWayBack() string {
	if HasFreed(m.disks()) {
		return "Do not start MinIO, and keep " + strings.Join(m.disks(), " ") + ": some originals are freed, so that has their only copies."
	}
	return "To go back, start MinIO again. Its files are unchanged, and lack what clients have changed in Ashlar."
}

// Refusal is the error of a start that needs a decision.
type Refusal struct {
	error
	// Choices has one line for each.
	Choices []string
	// harmless is the choice that needs no consent, or "".
	harmless string
}

// Unwrap returns the cause.
func (r *Refusal) Unwrap() error { return r.error }

func refuse(cause string, choices ...string) error {
	return &Refusal{error: protocol.Errorf(protocol.PreconditionFailed, "%s", cause), Choices: choices}
}

// refuseUnserved is for an outdated store that MinIO mode has never served. Setting it aside hides nothing, unless somebody has
// written to it through `ashlar server`.
func (r *run) refuseUnserved(ctx context.Context) error {
	written, err := findWrittenBucket(ctx, r.client)
	if err != nil {
		return err
	}
	refusal := &Refusal{Choices: []string{offerAgain(r.client.Cluster()), r.describeWayBack()}}
	use := "bucket " + written + " has objects that only Ashlar's store has"
	if written == "" {
		use = "Ashlar has served none of its partial copy"
		refusal.harmless = choiceFor("again", r.client.Cluster())
	}
	refusal.error = protocol.Errorf(protocol.PreconditionFailed, "MinIO's data in %s may have changed since an unfinished move began; %s", r.where(), use)
	return refusal
}

// findWrittenBucket returns a bucket with a version that was not imported, or "".
func findWrittenBucket(ctx context.Context, c *client.Client) (string, error) {
	for b, err := range c.ListBuckets(ctx) {
		if err != nil {
			return "", err
		}
		if b.Name == protocol.GatewayBucket || b.Name == protocol.BackupBucket {
			continue
		}
		for v, err := range c.ListVersions(ctx, b.Name, client.AcceptIncomplete()) {
			if err != nil || !v.Imported {
				return b.Name, err
			}
		}
	}
	return "", nil
}

// SetAsideUnserved is SetAside without a choice, if err has refused a store that no client has seen. Otherwise it returns err.
func (m *Mover) SetAsideUnserved(err error) error {
	if refusal, ok := errors.AsType[*Refusal](err); ok && refusal.harmless != "" {
		return m.setAside(refusal.harmless)
	}
	return err
}

// WantsAgain reports whether the operator has chosen to set a store aside.
func (m *Mover) WantsAgain() bool { return strings.HasPrefix(m.cfg.Choice, "again-") }

// SetAside renames the disks of the store that the choice names, so that this start creates a new one. After a crash, the
// same choice renames the rest.
func (m *Mover) SetAside() error { return m.setAside(m.cfg.Choice) }

func (m *Mover) setAside(choice string) error {
	for _, disk := range m.disks() {
		if choiceFor("again", disks.ClusterOf(disk)) != choice {
			continue
		}
		if !slices.ContainsFunc(m.cfg.Source.Folders, miniofolder.IsDrive) {
			return refuse(ChoiceVariable + " asks to copy MinIO's data again, but that is no longer in " + m.where() + "; unset the variable")
		}
		if HasFreed(m.disks()) {
			return refuse(ChoiceVariable + " asks to copy MinIO's data again, but originals are freed, so Ashlar's store has the only complete copy; unset the variable")
		}
		name := OldStorePrefix + strings.TrimPrefix(choice, "again-")
		if err := disks.RenameDisk(disk, filepath.Join(filepath.Dir(disk), name)); err != nil {
			return err
		}
	}
	return nil
}
