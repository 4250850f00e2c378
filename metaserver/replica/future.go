package replica

import (
	"context"
	"reflect"

	"github.com/hashicorp/raft"
)

// Raft's Shutdown leaves two kinds of futures without a response: those of committed entries
// that still wait for the applier, barriers and changes of the group included, and a transfer
// of leadership that the main loop has not taken yet. Their Error blocks for ever. So every
// wait for a future goes through await or endWith. The exceptions are the futures that raft
// answers before it returns them (GetConfiguration), and that of Shutdown.

// endWith makes f.Error return raft.ErrRaftShutdown when ended closes. Raft's futures have the
// field ShutdownCh for that. Raft 1.7.3 sets it only in those that it waits for itself, and
// does not export their types. A future without the field has its response already.
func endWith[F raft.Future](f F, ended chan struct{}) F {
	if v := reflect.Indirect(reflect.ValueOf(f)); v.Kind() == reflect.Struct {
		if field := v.FieldByName("ShutdownCh"); field.CanSet() {
			field.Set(reflect.ValueOf(ended))
		}
	}
	return f
}

// await returns the error of f. If the replica ends first, that is raft.ErrRaftShutdown. If
// ctx ends first, it is the error of ctx. In both cases raft may still do what f stands for.
func (r *Replica) await(ctx context.Context, f raft.Future) error {
	done := make(chan error, 1)
	go func() { done <- endWith(f, r.ended).Error() }()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}
