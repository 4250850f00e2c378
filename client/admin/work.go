package admin

import (
	"context"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Work returns a page of the leader's background work, such as repair and garbage collection, with its settings.
func (a *Client) Work(ctx context.Context, q *pb.WorkListRequest) (*pb.WorkListAnswer, error) {
	return call[pb.WorkListAnswer](ctx, a, protocol.PathWorkList, q)
}

// WorkSettings returns the settings of background work.
func (a *Client) WorkSettings(ctx context.Context) (*pb.WorkSettings, error) {
	resp, err := a.Work(ctx, &pb.WorkListRequest{Limit: 1})
	return resp.GetSettings(), err
}

// SetWork changes the settings that q names, and returns all settings.
func (a *Client) SetWork(ctx context.Context, q *pb.WorkSetRequest) (*pb.WorkSettings, error) {
	resp, err := call[pb.WorkSetAnswer](ctx, a, protocol.PathWorkSet, q)
	return resp.GetSettings(), err
}

// PlanWork returns what the leader would do next, and changes nothing. A limit of 0 means the default.
func (a *Client) PlanWork(ctx context.Context, limit uint32) (*pb.WorkPlanAnswer, error) {
	return call[pb.WorkPlanAnswer](ctx, a, protocol.PathWorkPlan, &pb.WorkPlanRequest{Limit: limit})
}

// RetryWork makes the leader retry failed work now.
func (a *Client) RetryWork(ctx context.Context, q *pb.WorkRetryRequest) error {
	_, err := call[pb.WorkRetryAnswer](ctx, a, protocol.PathWorkRetry, q)
	return err
}

// Backup makes the leader back up the metadata into the cluster's blocks. Call it again with the version that the first
// response names, until the response has the backup or a failure.
func (a *Client) Backup(ctx context.Context, q *pb.WorkBackupRequest) (*pb.WorkBackupAnswer, error) {
	return call[pb.WorkBackupAnswer](ctx, a, protocol.PathWorkBackup, q)
}
