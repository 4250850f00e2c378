package admin

import (
	"context"
	"net/http"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// ready returns 200 when this server serves and knows a leader, else 503 with the
// reason.
func (s *server) ready(w http.ResponseWriter, _ *http.Request) {
	if err := s.cfg.Ready(); err != nil {
		writePlain(w, http.StatusServiceUnavailable, err.Error()+"\n")
		return
	}
	writePlain(w, http.StatusOK, "ready\n")
}

// snapshot makes this replica take a snapshot now.
func (s *server) snapshot(context.Context, struct{}) (Done, error) {
	return Done{By: s.cfg.Self}, s.cfg.Replica.Snapshot()
}

// recount counts every row of this replica's state and checks every invariant, in one view
// of the state.
func (s *server) recount(ctx context.Context, _ struct{}) (Recount, error) {
	v, err := s.cfg.Replica.View(ctx, pb.Level_LEVEL_STALE, protocol.Version{})
	if err != nil {
		return Recount{}, err
	}
	defer func() { _ = v.Close() }()
	row, err := state.ClusterRow(v)
	if err != nil {
		return Recount{}, err
	}
	counted, err := state.Recount(v)
	if err != nil {
		return Recount{}, err
	}
	kept := row.GetCounters()
	if kept == nil {
		kept = &pb.Counters{}
	}
	out := Recount{By: s.cfg.Self, Drift: !proto.Equal(kept, counted), Kept: countersJSON(kept), Recounted: countersJSON(counted)}
	if broken := state.Check(v); broken != nil {
		out.Broken = broken.Error()
	}
	return out, nil
}

func countersJSON(c *pb.Counters) []byte {
	body, err := protojson.MarshalOptions{UseProtoNames: true, EmitUnpopulated: true}.Marshal(c)
	if err != nil {
		return []byte("null")
	}
	return body
}
