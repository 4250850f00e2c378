package client

import (
	"cmp"
	"context"

	"github.com/ashlar/ashlar/client/internal/cut"
	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/protocol"
)

// Pull copies a whole object from another cluster, reading it through the client named from. It fetches only the blocks
// that this cluster lacks, and reuses those left by an interrupted Pull. The new object has the same blocks, digest,
// content type and metadata. Pull takes WithProgress, WithStats and WithThrottle.
//
// ready, unless it is nil, is called when the content has been transferred. It gets the source as Stat describes it,
// and returns the options of the commit: IfAbsent, IfVersion, InBucket, Importing, WithTags, WithACL, WithOwner,
// WithLock or WithFinalMetadata. It may wait, so a caller can transfer many objects at once and commit them in order.
//
// The errors are those of Get and Put. Closing the source client waits until Pull returns.
func (c *Client) Pull(ctx context.Context, from *Client, s Source, bucket, name string, ready func(Object) ([]Option, error), opts ...Option) (Object, error) {
	o, err := applyOptions(verbPull, opts)
	if err = cmp.Or(err, checkPut(bucket, name, &o), checkSources([]Source{s})); err != nil {
		return Object{}, err
	}
	if s.Offset != 0 || s.Length != 0 || !s.At.IsZero() {
		return Object{}, protocol.Errorf(protocol.InvalidArgument, "Pull copies a whole object version, so it must not be given a range or a point in time")
	}
	ctx, end, err := c.beginCall(ctx)
	if err != nil {
		return Object{}, err
	}
	defer end()
	r := &Reader{
		client: from, bucket: s.Bucket, name: s.Name, options: options{versionID: s.VersionID, ciphertext: true}, counters: counters{parent: &from.stats},
	}
	if !s.Version.IsZero() {
		r.options.ifVersion = pbversion.To(s.Version)
	}
	if r.ctx, r.cancel, err = from.openCall(ctx); err != nil {
		return Object{}, err
	}
	defer from.calls.Done()
	defer r.cancel(errReaderClosed)
	if err := r.open(); err != nil {
		return Object{}, err
	}
	s.Version, s.VersionID = r.object.Version, r.options.versionID
	o.contentType = r.object.ContentType
	o.addMetadata(r.object.UserMetadata)
	p := &pull{from: r, ready: ready, put: c.newPut(bucket, name, o, &source{at: pulledBytes{ctx, from, s}})}
	defer p.uploaded()
	obj, err := p.run(ctx)
	if o.stats != nil {
		*o.stats = p.counters.snapshot()
	}
	return obj, err
}

// WithThrottle makes Pull call wait for each n bytes that it takes from the source, counted before compression. Calls
// may overlap. An error ends the Pull.
func WithThrottle(wait func(ctx context.Context, n int) error) Option {
	return Option{"WithThrottle", verbPull, func(o *options) { o.throttle = wait }}
}

// pull is the state of one Pull. The Reader named from lists the source's blocks and protects them from garbage
// collection, but does no read-ahead.
type pull struct {
	*put
	from  *Reader
	ready func(Object) ([]Option, error)
}

func (p *pull) run(ctx context.Context) (Object, error) {
	object := p.from.object
	if object.Inline || object.Size == 0 {
		if err := p.throttle(ctx, int(object.Size)); err != nil {
			return Object{}, err
		}
		if err := p.awaitReady(); err != nil {
			return Object{}, err
		}
		return p.putInline(ctx, p.from.current)
	}
	if p.request.Size = uint64(object.Size); !object.Digest.IsZero() {
		p.request.Digest = object.Digest[:]
	}
	// As in putStream, the client session and the upload reports protect unreferenced new blocks from garbage
	// collection.
	if _, err := p.client.meta.PinSession(ctx); err != nil {
		return Object{}, err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	u := &upload{put: p.put}
	defer func() {
		cancel(nil)
		u.reporter.Wait()
	}()
	u.reporter.Go(func() { u.reportRunning(ctx, nil, reportAfter) })
	last, err := p.storePages(ctx, cancel, u)
	p.from.cancel(errReaderClosed) // The source need not pin its blocks while ready waits.
	if err == nil {
		err = p.awaitReady()
	}
	if err != nil {
		u.abortUpload(ctx)
		return Object{}, err
	}
	return u.commitLastPage(ctx, last)
}

func (p *pull) throttle(ctx context.Context, n int) error {
	if p.options.throttle == nil {
		return nil
	}
	return withCanceledKind(p.options.throttle(ctx, n))
}

// awaitReady calls the caller's ready callback and applies the options that it returns to the commit.
func (p *pull) awaitReady() error {
	if p.ready == nil {
		return nil
	}
	opts, err := p.ready(p.from.object)
	if err != nil {
		return err
	}
	o, err := applyOptions(verbPut, opts)
	if err != nil {
		return err
	}
	if o.hasContentType || o.metadata != nil || o.headers != nil {
		return protocol.Errorf(protocol.InvalidArgument, "Pull cannot replace the content type or the metadata of an object; WithFinalMetadata adds to them")
	}
	q := &p.request
	q.Precondition, q.InBucket, q.Import, q.Attributes, q.Lock, p.options.final = o.precondition, o.inBucket, o.imported, o.attributes, o.lock, o.final
	return checkPut(q.GetBucket(), q.GetName(), &o)
}

// storePages stores all blocks and appends the block list to the staged upload in batches. It returns the last batch
// instead of appending it.
func (p *pull) storePages(ctx context.Context, cancel context.CancelCauseFunc, u *upload) (*page, error) {
	r := p.from
	for {
		pg := p.storePage(ctx, cancel, r.page)
		if ctx.Err() != nil {
			return nil, withCanceledKind(context.Cause(ctx))
		}
		if !r.more {
			return pg, nil
		}
		if err := u.appendPage(ctx, pg); err != nil {
			return nil, err
		}
		ans, err := r.client.lookupObject(ctx, r.lookupRequest(r.next, 0))
		if err == nil {
			err = r.acceptPage(ans)
		}
		if err != nil {
			return nil, err
		}
	}
}

// storePage stores the blocks of one batch of the source's block list. The first error cancels ctx.
func (p *pull) storePage(ctx context.Context, cancel context.CancelCauseFunc, extents []extent) *page {
	pg, slots := p.newCodedPage(cancel), make(chan struct{}, p.client.blocksAtOnce())
	for _, e := range extents {
		b := &block{offset: e.offset, size: e.ref.Size}
		if pg.blocks = append(pg.blocks, b); !pg.setHash(b, e.ref.Hash) {
			p.skipBlock(b)
			continue
		}
		if slots <- struct{}{}; ctx.Err() != nil {
			break
		}
		pg.transfers.Go(func() {
			defer func() { <-slots }()
			if err := p.pullBlock(ctx, pg, b, e); err != nil {
				cancel(err)
			}
		})
	}
	pg.finish(ctx)
	return pg
}

func (p *pull) skipBlock(b *block) {
	p.counters.addDeduplicated(b.size)
	p.addProgress(b.size)
}

// pullBlock makes the block usable in a commit. It asks this cluster's blockservers first, so an interrupted run or a
// rename costs no second transfer.
func (p *pull) pullBlock(ctx context.Context, pg *page, b *block, e extent) error {
	c := p.client
	if p.isLive(ctx, b) {
		p.skipBlock(b)
		return nil
	}
	release, err := c.reservePull(ctx, b.hash)
	if err != nil {
		return err
	}
	defer release()
	if p.claimStored(ctx, pg, b) {
		p.skipBlock(b)
		return nil
	}
	if err := p.throttle(ctx, b.size); err != nil {
		return err
	}
	cost, err := c.putBudget.Acquire(ctx, b.size)
	if err != nil {
		return err
	}
	fetched, _, err := p.from.fetchBlock(ctx, e)
	if err != nil {
		c.putBudget.Release(cost)
		return err
	}
	pc := &cut.Piece{Offset: b.offset, Plain: c.buffers.Get(b.size), Cost: cost}
	copy(pc.Plain, fetched.Plain)
	fetched.Release()
	p.from.counters.addFetched(b.size)
	p.sendBlock(ctx, pg, b, pc, false)
	return b.err
}

// reservePull waits until no other Pull stores the block, so that objects which share it do not both fetch it.
func (c *Client) reservePull(ctx context.Context, h Hash) (release func(), err error) {
	own := make(chan struct{})
	for {
		c.mu.Lock()
		other, taken := c.pulling[h]
		if !taken {
			c.pulling[h] = own
		}
		c.mu.Unlock()
		if !taken {
			return func() {
				c.mu.Lock()
				defer c.mu.Unlock()
				delete(c.pulling, h)
				close(own)
			}, nil
		}
		select {
		case <-other:
		case <-ctx.Done():
			return nil, withCanceledKind(context.Cause(ctx))
		}
	}
}

// claimStored reports whether blockservers have a block that no object references: from another Pull, or from an object
// that has just been deleted.
func (p *pull) claimStored(ctx context.Context, pg *page, b *block) bool {
	fleet := p.client.fleet
	if fleet.NeedsPasses() { // only a node that receives the bytes issues a read token
		return false
	}
	claims := fleet.ClaimStored(ctx, p.request.GetBucket(), b.hash, p.client.meta.HighestSeen())
	if claims != nil {
		pg.replaceClaims(b, claims)
	}
	return claims != nil
}

// pulledBytes rereads the source object, to resend blocks that the destination cluster loses before the commit.
type pulledBytes struct {
	ctx    context.Context
	from   *Client
	source Source
}

// ReadAt reads len(b) bytes at offset.
func (s pulledBytes) ReadAt(b []byte, offset int64) (int, error) {
	return s.from.readSource(s.ctx, s.source, b, offset)
}
