package upgrade

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/ashlar/ashlar/internal/featurelevel"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// metadataKey is the key of the object's user metadata that has the Record as JSON.
const metadataKey = "record1"

func objectName() string { return fmt.Sprint("upgrade-to-level-", state.FeatureLevel) }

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
}

// Read returns the state of the upgrade.
func Read(r state.Reader) (p Progress, err error) {
	if p.Cluster, err = state.ClusterRow(r); err != nil {
		return p, err
	}
	if p.Members, err = state.MetaMembers(r); err != nil {
		return p, err
	}
	found, err := state.LookupObject(r, &pb.LookupRequest{Bucket: protocol.BackupBucket, Name: objectName()})
	if err != nil && protocol.KindOf(err) != protocol.NotFound {
		return p, err
	}
	p.version = found.GetObject().GetVersion()
	for _, m := range found.GetObject().GetUserMetadata() {
		if m.GetKey() == metadataKey && json.Unmarshal([]byte(m.GetValue()), &p.Record) != nil {
			p.Record = Record{Held: true} // It may have been a hold, and an operator can replace it.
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

// Level returns the cluster's feature level.
func (p Progress) Level() uint32 { return p.Cluster.GetSettings().GetFeatureLevel() }

// State names the state of the upgrade.
func (p Progress) State() pb.Upgrade_State {
	switch {
	case p.Level() >= state.FeatureLevel:
		return pb.Upgrade_FINALIZED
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
	if p.Finalizing && slices.ContainsFunc(p.Members, func(m *record.MetaMember) bool { return m.GetId() == member }) {
		return state.FeatureLevel
	}
	return max(p.Level(), featurelevel.Automatic)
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
		Bucket: protocol.BackupBucket, Name: objectName(), Precondition: unchanged,
		UserMetadata: []*pb.Meta{{Key: metadataKey, Value: string(value)}},
	}}}, nil
}

// PlanDelete returns the command that deletes the record; nil if there is none.
func (p Progress) PlanDelete() *record.Command {
	if p.version == nil {
		return nil
	}
	return &record.Command{Body: &record.Command_Delete{Delete: &pb.DeleteRequest{
		Bucket: protocol.BackupBucket, Items: []*pb.DeleteItem{{Name: objectName()}},
	}}}
}
