package upgrade

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/ashlar/ashlar/internal/cluster/featurelevel"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// metadataKey is the key of the object's user metadata that has the Record as JSON.
const metadataKey = "record1"

// firstRecordedLevel is the lowest level whose upgrade may have left a record.
const firstRecordedLevel = 6

func objectName(level uint32) string { return fmt.Sprint("upgrade-to-level-", level) }

// Record is what the cluster stores about the upgrade to this release.
type Record struct {
	// Generation is the recovery generation in which it was written. Only Held outlasts a recovery: whoever restores a
	// backup may want to go back.
	Generation uint32 `json:"generation"`
	Held       bool   `json:"held,omitempty"`
	Finalizing bool   `json:"finalizing,omitempty"`
	// DueMs is the counted time at which the week ends, or 0 if it has not begun. CheckedMs is the counted time at which
	// a leader last confirmed it.
	DueMs     int64 `json:"due_ms,omitempty"`
	CheckedMs int64 `json:"checked_ms,omitempty"`
}

// Progress is the state of the upgrade in one view of the metadata.
type Progress struct {
	Record
	Cluster *record.Cluster
	Members []*record.MetaMember
	// version is that of the record's object; nil if there is none.
	version *pb.Version
	// stored has the names of the records that exist, including those of earlier releases.
	stored []string
}

// Read returns the state of the upgrade.
func Read(r state.Reader) (p Progress, err error) {
	if p.Cluster, err = state.ClusterRow(r); err != nil {
		return p, err
	}
	if p.Members, err = state.MetaMembers(r); err != nil {
		return p, err
	}
	for level := uint32(firstRecordedLevel); level <= state.FeatureLevel; level++ {
		if err := p.readRecord(r, level); err != nil {
			return p, err
		}
	}
	if generation := p.Cluster.GetGeneration(); p.Generation != generation {
		p.Record = Record{Generation: generation, Held: p.Held}
	}
	// A member that has marked its folder cannot go back, even after a recovery.
	if slices.ContainsFunc(p.Members, func(m *record.MetaMember) bool { return m.GetFeatureLevel() >= state.FeatureLevel }) {
		p.Finalizing = true
	}
	return p, nil
}

// readRecord reads the record of the upgrade to a level, if it exists. That of an earlier release is only deleted.
func (p *Progress) readRecord(r state.Reader, level uint32) error {
	found, err := state.LookupObject(r, &pb.LookupRequest{Bucket: protocol.BackupBucket, Name: objectName(level)})
	if protocol.KindOf(err) == protocol.NotFound {
		return nil
	}
	if err != nil {
		return err
	}
	p.stored = append(p.stored, objectName(level))
	if level < state.FeatureLevel {
		return nil
	}
	p.version = found.GetObject().GetVersion()
	for _, m := range found.GetObject().GetUserMetadata() {
		if m.GetKey() == metadataKey && json.Unmarshal([]byte(m.GetValue()), &p.Record) != nil {
			p.Record = Record{Held: true} // It may have been a hold, and an operator can replace it.
		}
	}
	return nil
}

// Level returns the cluster's feature level.
func (p Progress) Level() uint32 { return p.Cluster.GetSettings().GetFeatureLevel() }

// State names the state of the upgrade.
func (p Progress) State() pb.Upgrade_State {
	switch {
	case p.Level() >= state.FeatureLevel:
		return pb.Upgrade_FINALIZED
	case featurelevel.NeedsMigration(p.Level()):
		return pb.Upgrade_MIGRATING
	case p.Finalizing:
		return pb.Upgrade_FINALIZING
	case p.Held:
		return pb.Upgrade_HELD
	}
	return pb.Upgrade_PENDING
}

// LevelToAnnounce returns the feature level that a metaserver of this release must mark its folder with, and announce.
func (p Progress) LevelToAnnounce(member string) uint32 {
	// A server without a row is still replaying the past, in which a recovery may yet cancel the finalization.
	hasRow := slices.ContainsFunc(p.Members, func(m *record.MetaMember) bool { return m.GetId() == member })
	if hasRow && p.Finalizing {
		return state.FeatureLevel
	}
	return max(p.Level(), featurelevel.Floor)
}

// PlanReplace returns the command that stores next unless the record has changed since p; nil if next is stored already.
func (p Progress) PlanReplace(next Record) (*record.Command, error) {
	next.Generation = p.Generation
	if next == p.Record {
		return nil, nil
	}
	value, err := json.Marshal(next)
	if err != nil {
		return nil, protocol.Errorf(protocol.Internal, "the record of the upgrade: %w", err)
	}
	unchanged := &pb.Precondition{Kind: pb.Precondition_IF_ABSENT}
	if p.version != nil {
		unchanged = &pb.Precondition{Kind: pb.Precondition_IF_VERSION, Version: p.version}
	}
	return &record.Command{Body: &record.Command_Commit{Commit: &pb.CommitRequest{
		Bucket: protocol.BackupBucket, Name: objectName(state.FeatureLevel), Precondition: unchanged,
		UserMetadata: []*pb.Meta{{Key: metadataKey, Value: string(value)}},
	}}}, nil
}

// PlanDelete returns the command that deletes the records; nil if there are none.
func (p Progress) PlanDelete() *record.Command {
	if len(p.stored) == 0 {
		return nil
	}
	q := &pb.DeleteRequest{Bucket: protocol.BackupBucket}
	for _, name := range p.stored {
		q.Items = append(q.Items, &pb.DeleteItem{Name: name})
	}
	return &record.Command{Body: &record.Command_Delete{Delete: q}}
}
