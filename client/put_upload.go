package client

import (
	"context"
	"sync"
	"time"

	"github.com/ashlar/ashlar/client/internal/meta"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
)

// upload is a staged upload: it sends an object's block list to the metaservers in batches, because the list is too
// long for one commit.
type upload struct {
	put   *put
	full  chan *page
	ended chan struct{}
	id    []byte
	pages uint32
	// reporter waits for the goroutines that tell the metaservers that the put is still running.
	reporter sync.WaitGroup
}

// appendPages appends full batches of the block list to the staged upload in order, each once its blocks are stored.
// After a failure it cancels the put, and only waits for the remaining block transfers.
func (u *upload) appendPages(ctx context.Context, cancel context.CancelCauseFunc) {
	defer close(u.ended)
	for pg := range u.full {
		pg.finish(ctx)
		if ctx.Err() != nil {
			continue
		}
		err := pg.firstError()
		if err == nil {
			err = u.appendPage(ctx, pg)
		}
		if err != nil {
			cancel(err)
		}
	}
}

func (u *upload) appendPage(ctx context.Context, pg *page) error {
	if u.id == nil {
		if err := u.createUpload(ctx); err != nil {
			return err
		}
	}
	if u.pages == protocol.MaxPagesPerUpload {
		return protocol.Errorf(protocol.TooLarge, "an object must have at most %d blocks; use a larger block size",
			protocol.MaxPagesPerUpload*protocol.MaxBlocksPerPage)
	}
	copied, err := u.copyPage(ctx, pg)
	if !copied && err == nil {
		err = u.put.sendUntilAccepted(ctx, pg, func() error {
			return u.put.client.meta.Mutate(ctx, u.put.session, protocol.PathUploadAppend, func(call *pb.Call) rpc.Message {
				q := &pb.UploadAppendRequest{Call: call, Upload: u.id, Page: u.pages, Stripes: pg.stripesToWire()}
				q.Blocks, q.Claims, q.Passes = pg.toWire()
				return q
			}, &pb.UploadAppendAnswer{})
		})
	}
	if err != nil {
		return err
	}
	pg.reused.release()
	u.pages++
	u.put.stagedBlocks += int64(len(pg.blocks))
	return nil
}

// copyPage appends a batch of the block list by reference to the existing objects that its blocks come from. It returns
// false if the blocks must be listed one by one, because they need write acknowledgements.
func (u *upload) copyPage(ctx context.Context, pg *page) (done bool, err error) {
	if pg.mixed || len(pg.copied) == 0 || len(pg.copied) > protocol.MaxCopySources {
		return false, nil
	}
	err = u.put.client.meta.Mutate(ctx, u.put.session, protocol.PathUploadCopy, func(call *pb.Call) rpc.Message {
		return &pb.UploadCopyRequest{Call: call, Upload: u.id, Page: u.pages, Sources: pg.copied}
	}, &pb.UploadAppendAnswer{})
	if protocol.KindOf(err) == protocol.ClaimsRefused {
		return false, nil
	}
	return err == nil, err
}

// reportRunning reports the running put to the metaservers, first after some time and then at regular intervals, until
// ctx is done. So they keep its blocks, which no object references yet (docs/internals/reclamation.md, Lag of W). They
// also keep the client session open; any session is used if session is nil.
func (u *upload) reportRunning(ctx context.Context, session *meta.Session, first time.Duration) {
	c := u.put.client
	due := time.NewTimer(first)
	defer due.Stop()
	for {
		select {
		case <-due.C:
		case <-ctx.Done():
			return
		}
		next := c.keepAlive
		if err := c.meta.ReportUploads(ctx, session); err != nil && ctx.Err() == nil {
			c.cfg.Logger.Debug("could not report a running put", "err", err)
			next = first // The metaservers may still not know of the put.
		}
		due.Reset(next)
	}
}

// createUpload creates the staged upload. If ctx is done meanwhile, it still waits for the response, so that the caller
// can abort the upload. An abandoned one would count against the client session's limit of uploads.
func (u *upload) createUpload(ctx context.Context) error {
	c := u.put.client
	session, err := c.meta.PinUploadSession(ctx)
	if err != nil {
		return err
	}
	request, cancel := sleep.WithGrace(ctx, c.abortTimeout)
	defer cancel()
	var ans pb.UploadCreateAnswer
	err = c.meta.Mutate(request, session, protocol.PathUploadCreate, func(call *pb.Call) rpc.Message {
		q := &pb.UploadCreateRequest{Call: call, Bucket: u.put.request.GetBucket()}
		if u.put.options.codeOf.bucket != "" {
			q.Part = u.put.request.GetName()
		}
		return q
	}, &ans)
	if err == nil {
		u.id, u.put.session = ans.GetUpload(), session
		u.reporter.Go(func() { u.reportRunning(ctx, session, c.keepAlive) })
	}
	if ctx.Err() != nil {
		return withCanceledKind(context.Cause(ctx))
	}
	return err
}

// commitLastPage commits the object directly if its block list fits in one batch. Otherwise it appends the last batch
// and commits the staged upload.
func (u *upload) commitLastPage(ctx context.Context, last *page) (Object, error) {
	if u.id == nil {
		return u.put.commitObject(ctx, last)
	}
	if err := u.appendPage(ctx, last); err != nil {
		u.abortUpload(ctx)
		return Object{}, err
	}
	u.put.request.Upload = u.id
	obj, err := u.put.commitObject(ctx, nil)
	if err != nil && protocol.KindOf(err) != protocol.UnknownOutcome {
		u.abortUpload(ctx)
	}
	return obj, err
}

// abortUpload deletes the staged block list now, instead of leaving it until the client session ends. It works even if
// ctx is done, which may be why the put failed.
func (u *upload) abortUpload(ctx context.Context) {
	if u.id == nil {
		return
	}
	c := u.put.client
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), c.abortTimeout)
	defer cancel()
	err := c.meta.Mutate(ctx, u.put.session, protocol.PathUploadAbort, func(call *pb.Call) rpc.Message {
		return &pb.UploadAbortRequest{Call: call, Upload: u.id}
	}, &pb.UploadAbortAnswer{})
	if err != nil {
		c.cfg.Logger.Debug("could not abort an upload; it expires with its client session", "err", err)
	}
}
