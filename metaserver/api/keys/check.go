package keys

import (
	"context"
	"sync"
	"time"

	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// CheckProof authenticates the key or STS session in an Authorization header. binding is the connection's channel
// binding. The error is Unauthorized if the proof is wrong or the key has expired or was revoked.
func (v *Verbs) CheckProof(ctx context.Context, header string, binding []byte) (*Holder, error) {
	header, token := access.CutToken(header)
	id, proof, err := access.ParseHeader(header)
	if err != nil {
		return nil, err
	}
	signer, err := v.findSigner(ctx, credentials{id: id, token: token}, errNotProven, func(s access.Key, _ state.KeyTimes) bool {
		return s.Secret.IsProven(id, binding, proof)
	})
	if err == errNotProven {
		err = protocol.RefusedKey.Errorf("the secret of the key %s is wrong; it may have been rotated", id)
	}
	return signer.Holder, err
}

var errNotProven error = protocol.RefusedKey.Errorf("the proof of the secret key is wrong")

// CheckNamed finds the key that a certificate names.
func (v *Verbs) CheckNamed(ctx context.Context, id string) (*Holder, error) {
	return v.find(ctx, id, func(state.ClientKey, state.KeyTimes) error { return nil })
}

// find returns the access key with this id if it is valid and check accepts it. This metaserver may not have applied a
// new key or secret yet, so find retries with a linearizable read before it rejects the key.
func (v *Verbs) find(ctx context.Context, id string, check func(state.ClientKey, state.KeyTimes) error) (*Holder, error) {
	return v.findAsOf(ctx, id, 0, check)
}

// findAsOf is like find, but checks the access key's expiry against the current time minus ago.
func (v *Verbs) findAsOf(ctx context.Context, id string, ago time.Duration, check func(state.ClientKey, state.KeyTimes) error) (*Holder, error) {
	h, err := v.findAt(ctx, pb.Level_LEVEL_STALE, id, ago, check)
	if protocol.KindOf(err) == protocol.Unauthorized {
		h, err = v.findAt(ctx, pb.Level_LEVEL_LINEARIZABLE, id, ago, check)
	}
	return h, err
}

func (v *Verbs) findAt(
	ctx context.Context, level pb.Level, id string, ago time.Duration, check func(state.ClientKey, state.KeyTimes) error,
) (h *Holder, err error) {
	err = v.read(ctx, level, func(r state.Reader, cluster *record.Cluster, now state.KeyTimes) error {
		now = before(now, ago)
		k, err := state.FindKey(r, id)
		switch {
		case protocol.KindOf(err) == protocol.NotFound:
			return protocol.RefusedKey.Errorf("%s", protocol.AsError(err).Detail)
		case err != nil:
			return err
		case k.HasEnded(now):
			return protocol.RefusedKey.Errorf("the key %s has expired: it was valid until %s, and this metaserver's clock says %s; use another key",
				id, stamp(k.DueUnixMs), stamp(now.UnixMs))
		}
		if err := check(k, now); err != nil {
			return err
		}
		if h, err = v.resolveKey(r, cluster, k, now); err == nil {
			v.uses.note(id, k.UsedUnixMs, now.UnixMs)
		}
		return err
	})
	return h, err
}

func stamp(unixMs int64) string {
	return text.Time(time.UnixMilli(unixMs).UTC())
}

const (
	// usePrecision is the granularity of an access key's last-used timestamp.
	usePrecision = 10 * time.Minute
	// maxUses bounds the key uses that are buffered for the log. Further ones are dropped, and recorded when the key is
	// used again.
	maxUses = state.MaxBatch
)

// uses buffers the last-used times of access keys until they are written to the Raft log.
type uses struct {
	mu    sync.Mutex
	fresh map[string]int64
}

func (u *uses) note(id string, noted, now int64) {
	if now-noted < usePrecision.Milliseconds() {
		return
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.fresh == nil {
		u.fresh = map[string]int64{}
	}
	if _, known := u.fresh[id]; known || len(u.fresh) < maxUses {
		u.fresh[id] = now
	}
}

func (u *uses) take() (list []*record.KeyUse) {
	u.mu.Lock()
	defer u.mu.Unlock()
	for id, at := range u.fresh {
		list = append(list, &record.KeyUse{Id: id, UsedUnixMs: at})
	}
	u.fresh = nil
	return list
}

// NoteUses writes the last-used times of access keys to the Raft log. Only the leader can do so, so reads that
// followers serve are not recorded.
func (v *Verbs) NoteUses(ctx context.Context) error {
	list := v.uses.take()
	if len(list) == 0 {
		return nil
	}
	_, err := v.cfg.Propose(ctx, &record.Command{Body: &record.Command_NoteKeyUses{NoteKeyUses: &record.NoteKeyUses{Uses: list}}})
	return err
}
