package drill

import (
	"context"

	"github.com/ashlar/ashlar/cmd/internal/recovery/inventory"
	"github.com/ashlar/ashlar/internal/pacing/outage"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// retryingSource outlasts an outage of its blockserver, which would otherwise look like lost data.
type retryingSource struct{ inventory.Source }

// asRead drops the doubt about the outcome of a request that changes nothing.
func asRead(err error) error {
	if outage.Classify(err) == outage.OutcomeUnknown {
		return outage.Mark(err, outage.Transient)
	}
	return err
}

func readFrom[T any](ctx context.Context, s inventory.Source, read func() (T, error)) (result T, err error) {
	budget := outage.Budget{Side: "blockserver " + s.Name(), Probe: func(ctx context.Context) error {
		_, err := s.ReadFrames(ctx, protocol.HashOf(nil)) // NotFound is a response.
		return asRead(err)
	}}
	err = budget.Do(ctx, func() (err error) {
		result, err = read()
		return asRead(err)
	})
	return result, err
}

func (s retryingSource) ReadManifest(ctx context.Context, slot int) ([]byte, error) {
	return readFrom(ctx, s.Source, func() ([]byte, error) { return s.Source.ReadManifest(ctx, slot) })
}

func (s retryingSource) ReadBlock(ctx context.Context, h protocol.Hash) ([]byte, error) {
	return readFrom(ctx, s.Source, func() ([]byte, error) { return s.Source.ReadBlock(ctx, h) })
}

func (s retryingSource) ReadStart(ctx context.Context, h protocol.Hash, size int) ([]byte, error) {
	return readFrom(ctx, s.Source, func() ([]byte, error) { return s.Source.ReadStart(ctx, h, size) })
}

func (s retryingSource) ReadFrames(ctx context.Context, h protocol.Hash) ([]byte, error) {
	return readFrom(ctx, s.Source, func() ([]byte, error) { return s.Source.ReadFrames(ctx, h) })
}

func (s retryingSource) List(ctx context.Context, after protocol.Hash) (*pb.InventoryPage, error) {
	return readFrom(ctx, s.Source, func() (*pb.InventoryPage, error) { return s.Source.List(ctx, after) })
}
