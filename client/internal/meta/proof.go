package meta

import (
	"context"

	"github.com/ashlar/ashlar/internal/cluster/readproof"
	"github.com/ashlar/ashlar/protocol"
)

// attachedProof ties one call to the proof of its S3 request. The zero value leaves the proof as it is.
type attachedProof struct {
	proof *readproof.Proof
	// call is nil if the path is not covered.
	call  *readproof.Call
	drops uint64
}

// isAlwaysStale reports whether a path reads any state, however old, and writes nothing. What it returns is checked again
// by the request that uses it.
func isAlwaysStale(path string) bool {
	return path == protocol.PathPrepare || path == protocol.PathKeyTicket
}

// attachProof returns the context for one call.
func attachProof(ctx context.Context, to target) (context.Context, attachedProof) {
	proof := readproof.Of(ctx)
	if proof == nil {
		return ctx, attachedProof{}
	}
	if isAlwaysStale(to.path) {
		// A metaserver proves leadership before it refuses a key.
		return readproof.Send(ctx, &readproof.Call{IsNear: to.isNear}), attachedProof{}
	}
	floor, drops := proof.Begin()
	a := attachedProof{proof: proof, drops: drops}
	switch {
	case readproof.CoversRead(to.path):
		a.call = &readproof.Call{Floor: floor, IsNear: to.isNear}
	case readproof.CoversWrite(to.path):
		a.call = &readproof.Call{}
	default:
		return ctx, a
	}
	return readproof.Send(ctx, a.call), a
}

// learn takes the outcome of the call. A write whose outcome is unknown may lie beyond the position of its response.
func (a attachedProof) learn(err error) {
	if mayHaveRun(err) {
		a.proof.Drop()
		return
	}
	a.proof.Learn(a.call, a.drops)
}

// mergeProofs returns the call for a whole batch, whose reads share one view. It has a floor only if each of them has.
func (e *batch) mergeProofs() (merged *readproof.Call) {
	var floor readproof.Position
	allHaveFloors, isWanted := true, false
	for _, r := range e.members {
		if r.proof == nil || r.proof.Floor.IsZero() {
			allHaveFloors = false
		}
		if r.proof != nil {
			floor, isWanted = floor.Max(r.proof.Floor), true
		}
	}
	if !isWanted {
		return nil
	}
	merged = &readproof.Call{IsNear: e.to.isNear}
	if allHaveFloors {
		merged.Floor = floor
	}
	return merged
}
