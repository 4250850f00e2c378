package client

import (
	"context"
	"errors"
	"time"

	"github.com/ashlar/ashlar/client/internal/cut"
	"github.com/ashlar/ashlar/protocol"
)

const (
	// pagesAhead is how many full batches of the block list may wait to be sent to the metaservers while the stream is
	// still being chunked.
	pagesAhead = 2
	// abortTimeout bounds the requests that abort a failed staged upload. If they fail, the upload is removed when its
	// client session ends.
	abortTimeout = 5 * time.Second
	// reportAfter is how long a put stores blocks before it reports to the metaservers that it is running. Until then,
	// the metaservers keep the new blocks of a client with an open session without a report
	// (dispatch.DefaultWriterWait). Most puts have ended by then.
	reportAfter = time.Second
	// keepAlive is the longest time for which the session of an open upload is not used,
	// however slow the source is. Servers expire a session only after several idle minutes.
	// If it expires anyway, the upload fails but no data is damaged.
	keepAlive = 90 * time.Second
	// versionAge is how long the client may reuse a metadata version to stamp new blocks. A blockserver therefore
	// checks a client's version with the metaservers once per interval, and not for every put.
	versionAge = time.Second
)

// putStream stores an object of several blocks. This goroutine chunks and hashes the stream. Each block is uploaded by
// its own goroutine, as far as the memory budget allows. One more goroutine sends full batches of the block list to the
// metaservers, in order. Blocks are stamped with the newest metadata version, because an older one is refused more
// often and a stream cannot always send a block again.
func (p *put) putStream(ctx context.Context, k *cut.Cutter, first *cut.Piece) (Object, error) {
	// Open the client session now; the commit needs it anyway. While no client has a session, the metaservers garbage
	// collect unreferenced blocks, which would include this put's uncommitted ones.
	_, err := p.client.meta.PinSession(ctx)
	if err == nil {
		// Reserve before reading on. A put that waits for quota would otherwise fill the memory that all puts share.
		err = p.reservation.extend(ctx, int64(len(first.Plain)))
	}
	if err != nil {
		p.client.releasePiece(first)
		return Object{}, err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	u := &upload{put: p, full: make(chan *page, pagesAhead), ended: make(chan struct{})}
	defer func() {
		cancel(nil)
		u.reporter.Wait()
	}()
	u.reporter.Go(func() { u.reportRunning(ctx, nil, reportAfter) })
	go u.appendPages(ctx, cancel)
	last, err := p.cutStream(ctx, cancel, k, first, u.full)
	close(u.full)
	<-u.ended
	last.finish(ctx)
	if err == nil {
		err = last.firstError()
	}
	if cause := context.Cause(ctx); cause != nil && (err == nil || protocol.KindOf(err) == protocol.Canceled) {
		// The first failure canceled the others, so it is the one to return.
		err = withCanceledKind(cause)
	}
	if err == nil {
		p.request.Size = uint64(k.Offset())
		if p.digest != nil {
			digest := p.digest.Sum()
			p.request.Digest = digest[:]
		}
		return u.commitLastPage(ctx, last)
	}
	u.abortUpload(ctx)
	return Object{}, err
}

// withCanceledKind gives a context error the kind Canceled.
func withCanceledKind(cause error) error {
	if errors.Is(cause, context.Canceled) || errors.Is(cause, context.DeadlineExceeded) {
		if protocol.AsError(cause).Kind == protocol.Internal {
			return protocol.Errorf(protocol.Canceled, "put: %w", cause)
		}
	}
	return cause
}

// cutStream chunks the stream, starts the upload of every block and sends each full batch of the block list to the
// channel full. It returns the last batch, which has at least one block. It must not hold any of the memory budget
// while it waits for the channel, because renewing a batch's write acknowledgements may need that memory.
func (p *put) cutStream(ctx context.Context, cancel context.CancelCauseFunc, k *cut.Cutter, first *cut.Piece, full chan<- *page) (*page, error) {
	pg := p.newCodedPage(cancel)
	for pc := first; ; {
		if p.digest != nil {
			p.digest.Write(pc.Plain)
		}
		p.startBlock(ctx, cancel, pg, pc)
		more, err := k.HasMore()
		if err == nil && !more {
			return pg, nil
		}
		if err == nil && len(pg.blocks) == protocol.MaxBlocksPerPage {
			select {
			case full <- pg:
				pg = p.newCodedPage(cancel)
			case <-ctx.Done():
				return pg, withCanceledKind(context.Cause(ctx))
			}
		}
		if err == nil {
			pc, err = k.Next(ctx)
		}
		if err != nil {
			cancel(err)
			return pg, err
		}
	}
}

func (p *put) startBlock(ctx context.Context, cancel context.CancelCauseFunc, pg *page, pc *cut.Piece) {
	b := pg.addBlock(pc)
	pg.transfers.Go(func() {
		p.storeBlock(ctx, pg, b, pc, false)
		if b.err != nil {
			cancel(b.err)
		}
	})
}

func (pg *page) firstError() error {
	for _, b := range pg.blocks {
		if b.err != nil {
			return b.err
		}
	}
	return nil
}
