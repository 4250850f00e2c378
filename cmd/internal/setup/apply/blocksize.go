package apply

import (
	"cmp"
	"context"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/internal/setup/bucketsetting"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func blockSizeSetting() setting[*cluster, uint32] {
	return setting[*cluster, uint32]{
		"block-size", expect(bucketsetting.ParseDefaultBlockSize), bucketsetting.DefaultBlockSizeText,
		(*cluster).blockSize, (*cluster).setBlockSize, nil,
	}
}

func (c *cluster) blockSize(context.Context) (uint32, error) {
	return cmp.Or(c.status.GetDefaultBlockSize(), protocol.DefaultBlockSize), nil
}

func (c *cluster) setBlockSize(ctx context.Context, size uint32) error {
	_, err := admin.New(c.client).SetRedundancy(ctx, &pb.ClusterSetRequest{DefaultBlockSize: size})
	return err
}
