package client

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"sync"

	"github.com/ashlar/ashlar/client/internal/cut"
	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// composition is one running Copy, Move or Compose.
type composition struct {
	options options
	// inherits: the object gets the metadata of its source. moves: the source is deleted.
	inherits, moves bool

	put    *put
	upload *upload
	// fail ends the composition when a block cannot be stored.
	fail context.CancelCauseFunc
	// page is the batch of blocks not yet appended to the staged upload. loose buffers the bytes that follow them and
	// are not yet stored as a block.
	page  *page
	loose []byte
	size  int64
	// own is the version of the target if it is one of the sources.
	own *pb.Version
	// taken are the sources added so far, with their versions and lengths.
	taken []Source
}

func (c *Client) compose(ctx context.Context, bucket, name string, sources []Source, m composition) (Object, error) {
	if err := checkPut(bucket, name, &m.options); err != nil {
		return Object{}, err
	}
	if err := checkSources(sources); err != nil {
		return Object{}, err
	}
	ctx, end, err := c.beginCall(ctx)
	if err != nil {
		return Object{}, err
	}
	defer end()
	m.options.copied = m.options.copied || m.inherits
	m.put = c.newPut(bucket, name, m.options, &source{})
	defer m.put.uploaded()
	m.upload, m.page = &upload{put: m.put}, newPage()
	running, fail := context.WithCancelCause(ctx)
	m.fail = fail
	defer func() {
		fail(nil)
		m.upload.reporter.Wait()
	}()
	m.put.source.at = sourceBytes{running, &m}
	obj, err := m.run(running, sources)
	if m.options.stats != nil {
		*m.options.stats = m.put.counters.snapshot()
	}
	return obj, m.explain(ctx, err)
}

func checkSources(sources []Source) error {
	if len(sources) > MaxComposeSources {
		return protocol.Errorf(protocol.LimitExceeded, "an object must be composed of at most %d sources, not %d", MaxComposeSources, len(sources))
	}
	for _, s := range sources {
		if err := errors.Join(protocol.CheckBucket(s.Bucket), protocol.CheckName(s.Name)); err != nil {
			return err
		}
		if s.Offset < 0 || s.Length < 0 || s.Offset+s.Length < 0 {
			return protocol.Errorf(protocol.RangeInvalid, "a source range must not be negative or overflow; got offset %d and length %d", s.Offset, s.Length)
		}
	}
	return nil
}

func (m *composition) run(ctx context.Context, sources []Source) (Object, error) {
	err := m.takeAll(ctx, sources)
	if err == nil {
		err = m.addLoose(ctx, m.options.trailer)
	}
	if err != nil {
		return Object{}, m.abort(ctx, err)
	}
	if m.own != nil && m.put.request.Precondition == nil {
		// The target is also a source, so require its version to be unchanged. Otherwise this commit could overwrite a
		// concurrent write with the old content.
		m.put.request.Precondition = &pb.Precondition{Kind: pb.Precondition_IF_VERSION, Version: m.own}
	}
	if m.put.request.Removes != nil {
		m.put.request.Precondition = &pb.Precondition{Kind: pb.Precondition_IF_BOTH, Own: m.put.request.Precondition}
	}
	if len(m.page.blocks) == 0 && m.upload.id == nil && len(m.loose) <= protocol.MaxInlineSizeLevel2 {
		return m.put.putInline(ctx, m.loose)
	}
	err = m.storeLoose(ctx, 1)
	if err == nil {
		err = m.awaitBlocks()
	}
	if err != nil {
		return Object{}, m.abort(ctx, err)
	}
	m.put.request.Size = uint64(m.size)
	return m.upload.commitLastPage(ctx, m.page)
}

// awaitBlocks waits until the new blocks in the current batch of the block list are stored.
func (m *composition) awaitBlocks() error {
	m.page.transfers.Wait()
	return m.page.firstError()
}

// abort ends the uploads of blocks and the staged upload. It returns the first failure, which may have caused err.
func (m *composition) abort(ctx context.Context, err error) error {
	if cause := context.Cause(ctx); cause != nil && protocol.KindOf(err) == protocol.Canceled {
		err = withCanceledKind(cause)
	}
	m.fail(err)
	m.page.transfers.Wait()
	m.upload.abortUpload(ctx)
	return err
}

// explain turns an error into Changed if the reason for it is that a source has changed.
func (m *composition) explain(ctx context.Context, err error) error {
	implied := m.own != nil && m.options.precondition == nil
	switch kind := protocol.KindOf(err); {
	case kind == protocol.PreconditionFailed && implied:
		return protocol.Errorf(protocol.Changed, "the object was replaced during the copy: %w", err)
	case kind == protocol.ClaimsRefused:
		for _, s := range m.taken {
			if _, gone := m.put.client.lookupSource(ctx, s, true); protocol.KindOf(gone) == protocol.Changed {
				return gone
			}
		}
	}
	return err
}

// takeAll appends the sources to the new object, in order. It looks up the first blocks of several sources
// concurrently.
func (m *composition) takeAll(ctx context.Context, sources []Source) error {
	type found struct {
		response *pb.LookupAnswer
		err      error
	}
	var asking sync.WaitGroup
	defer asking.Wait()
	ahead, cancel := context.WithCancel(ctx) // not for take: it keeps the upload's session alive until the commit
	defer cancel()
	responses := make(chan chan found, maxLookAhead)
	asking.Go(func() {
		defer close(responses)
		for _, s := range sources {
			one := make(chan found, 1)
			select {
			case responses <- one:
			case <-ahead.Done():
				return
			}
			asking.Go(func() {
				response, err := m.put.client.lookupSource(ahead, s, false)
				one <- found{response, err}
			})
		}
	})
	for i := range sources {
		one, open := <-responses
		if !open {
			return withCanceledKind(context.Cause(ctx))
		}
		f := <-one
		if f.err != nil {
			return f.err
		}
		if err := m.take(ctx, sources[i], f.response, len(sources) == 1); err != nil {
			return err
		}
	}
	return nil
}

// lookupSource looks up the first blocks of a source. If the source requires a specific version and the object no
// longer exists, the error is Changed.
func (c *Client) lookupSource(ctx context.Context, s Source, statOnly bool) (*pb.LookupAnswer, error) {
	q := &pb.LookupRequest{
		Bucket: s.Bucket, Name: s.Name, Offset: uint64(s.Offset), Length: uint64(s.Length), StatOnly: statOnly, VersionId: s.VersionID, At: atToWire(s.At),
	}
	if !s.Version.IsZero() {
		q.IfVersion = pbversion.To(s.Version)
	}
	ans, err := c.lookupObject(ctx, q)
	if protocol.KindOf(err) == protocol.NotFound && q.IfVersion != nil {
		err = protocol.Errorf(protocol.Changed, "%s in bucket %s was at version %s, and is gone", protocol.Quote(s.Name), s.Bucket, s.Version)
	}
	return ans, err
}

// take adds one source. ans has its first blocks; sole means that there is no other source.
func (m *composition) take(ctx context.Context, s Source, ans *pb.LookupAnswer, sole bool) error {
	object := ans.GetObject()
	s.Version, s.VersionID = pbversion.From(object.GetVersion()), pinVersionID(s.VersionID, object)
	size := int64(object.GetSize())
	end := s.Offset + s.Length
	if s.Length == 0 {
		end = size
	}
	if end > size {
		return protocol.Errorf(protocol.RangeInvalid, "%s in bucket %s has %d bytes, so a range cannot end at %d", protocol.Quote(s.Name), s.Bucket, size, end)
	}
	s.Length = end - s.Offset
	whole := sole && s.Length == size && len(m.options.trailer) == 0
	if keepsMark := m.inherits && whole; protocol.IsEncrypted(object.GetUserMetadata()) && !keepsMark && !m.options.ciphertext {
		return protocol.RefuseEncrypted(s.Bucket, s.Name)
	}
	m.taken = append(m.taken, s)
	m.inherit(s, object, whole)
	if inline := ans.GetInline(); len(inline) > 0 {
		if int64(len(inline)) != size {
			return protocol.Errorf(protocol.Internal, "a metaserver returned %d bytes of an object of %d", len(inline), size)
		}
		return m.addLoose(ctx, inline[s.Offset:end])
	}
	for at := s.Offset; at < end; {
		next, err := m.takeListed(ctx, s, ans, at, end)
		if err != nil {
			return err
		}
		if next == at {
			return protocol.Errorf(protocol.Internal, "a metaserver listed no blocks of %s from byte %d on", protocol.Quote(s.Name), at)
		}
		if at = next; at < end {
			rest := s
			rest.Offset, rest.Length = at, end-at
			if ans, err = m.put.client.lookupSource(ctx, rest, false); err != nil {
				return err
			}
		}
	}
	return nil
}

// takeListed adds the bytes of s from at to end, as far as ans lists their blocks. It returns where it stopped.
func (m *composition) takeListed(ctx context.Context, s Source, ans *pb.LookupAnswer, at, end int64) (int64, error) {
	stored := ans.GetBlocks().GetStoredSizes()
	extents, err := parseExtents(ans)
	if err == nil && len(stored) != len(extents) {
		err = protocol.Errorf(protocol.Internal, "a metaserver listed %d blocks with %d sizes", len(extents), len(stored))
	}
	if err != nil {
		return at, err
	}
	var run *pb.CopySource // of this response: a run is in one page of its object
	for i, e := range extents {
		if at >= end {
			break
		}
		after := e.offset + int64(e.ref.Size)
		if e.offset > at || after <= at {
			return at, protocol.Errorf(protocol.Internal, "a metaserver listed a block at %d where one at %d was expected", e.offset, at)
		}
		if e.offset == at && after <= end {
			run, err = m.addBlock(ctx, s, run, e, int(stored[i]))
		} else {
			after = min(after, end)
			err = m.addPart(ctx, s, at, after)
		}
		if err != nil {
			return at, err
		}
		at = after
	}
	return at, nil
}

// addPart reads the bytes from at to end in the source's object and adds them.
func (m *composition) addPart(ctx context.Context, s Source, at, end int64) error {
	b := make([]byte, end-at)
	if _, err := m.put.client.readSource(ctx, s, b, at); err != nil {
		return err
	}
	return m.addLoose(ctx, b)
}

// inherit takes what the new object gets from a source, apart from its bytes. whole means that the new
// object has exactly the content of the source.
func (m *composition) inherit(s Source, object *pb.ObjectInfo, whole bool) {
	q := &m.put.request
	if whole {
		q.Digest = object.GetDigest()
	}
	if s.Bucket == q.Bucket && s.Name == q.Name && s.VersionID == "" && s.At.IsZero() {
		m.own = object.GetVersion()
	}
	if m.inherits && !m.options.hasContentType {
		q.ContentType = object.GetContentType()
	}
	if m.inherits {
		m.inheritMetadata(object, whole)
	}
	// If the copied metadata refers to a separately stored table of multipart parts, the copy needs that table too.
	// With AsCopy, check the source's metadata, because the caller may not pass it on until the commit.
	if m.inherits && slices.ContainsFunc(q.UserMetadata, namesStoredTable) ||
		!m.inherits && m.options.copied && whole && slices.ContainsFunc(object.GetUserMetadata(), namesStoredTable) {
		q.PartsFrom = &pb.ObjectVersion{Bucket: s.Bucket, Name: s.Name}
	}
	switch {
	case !m.inherits || m.options.noAttributes:
	case !s.At.IsZero():
		// The source is read at a past point in time, so inherit only its tags: the access that its ACL granted may
		// have been revoked since.
		if tags := object.GetAttributes().GetTags(); len(tags.GetTags()) > 0 && q.Attributes.GetTags() == nil {
			q.Attributes = &pb.Attributes{Tags: tags, Acl: q.Attributes.GetAcl(), Owner: q.Attributes.GetOwner()}
		}
	default:
		// Unless a version is set below, AttributesFrom names the source only for policy evaluation, and the source may
		// be replaced before the commit.
		q.AttributesFrom = &pb.ObjectVersion{Bucket: s.Bucket, Name: s.Name, VersionId: s.VersionID}
		if m.moves || object.GetAttributes() != nil { // a move must also take tags that the source gets in the meantime
			q.AttributesFrom.Version = object.GetVersion()
		}
	}
	if m.moves {
		q.Removes = &pb.ObjectVersion{Bucket: s.Bucket, Name: s.Name, Version: object.GetVersion()}
	}
}

func namesStoredTable(m *pb.Meta) bool {
	return m.GetKey() == protocol.PartTableKey && strings.HasPrefix(m.GetValue(), protocol.StoredPartTable)
}

// inheritMetadata copies the source's user metadata, unless the caller replaces it. Keys that describe the content are
// inherited only if the whole content is copied. In that case the S3 gateway's keys of this kind are inherited even if
// the caller replaces the metadata.
func (m *composition) inheritMetadata(object *pb.ObjectInfo, whole bool) {
	marked := slices.ContainsFunc(object.GetUserMetadata(), func(one *pb.Meta) bool { return one.GetKey() == protocol.GatewayMark })
	kept := map[string]string{}
	for _, one := range object.GetUserMetadata() {
		keep := m.options.metadata == nil
		if protocol.IsContentKey(one.GetKey()) {
			keep = whole && (keep || marked || protocol.IsEncrypted(object.GetUserMetadata()))
		}
		if keep {
			kept[one.GetKey()] = one.GetValue()
		}
	}
	m.put.options.addMetadata(kept)
	m.put.request.UserMetadata = m.put.options.metadata
}

// addBlock adds a whole block of source s to the new object. run describes the directly preceding blocks of s in the
// current batch of the block list. addBlock extends run, or starts a new one if there are no such blocks, and returns
// it.
func (m *composition) addBlock(ctx context.Context, s Source, run *pb.CopySource, e extent, stored int) (*pb.CopySource, error) {
	if err := m.storeLoose(ctx, 1); err != nil {
		return nil, err
	}
	if err := m.makeRoom(ctx); err != nil {
		return nil, err
	}
	b := &block{offset: m.size, size: e.ref.Size, stored: stored, pass: e.ref.Pass}
	m.page.blocks = append(m.page.blocks, b)
	m.page.setHash(b, e.ref.Hash)
	if last := len(m.page.copied) - 1; last < 0 || m.page.copied[last] != run {
		run = &pb.CopySource{
			Bucket: s.Bucket, Name: s.Name, Version: pbversion.To(s.Version), Offset: uint64(e.offset), VersionId: s.VersionID, At: atToWire(s.At),
		}
		m.page.copied = append(m.page.copied, run)
	}
	run.Blocks++
	m.size += int64(e.ref.Size)
	m.put.counters.addDeduplicated(e.ref.Size)
	m.put.addProgress(e.ref.Size)
	return run, nil
}

// readSource reads len(b) bytes at offset in the source's object.
func (c *Client) readSource(ctx context.Context, s Source, b []byte, offset int64) (int, error) {
	r, err := c.Get(ctx, s.Bucket, s.Name, WithRange(offset, int64(len(b))), IfVersion(s.Version), WithVersionID(s.VersionID), At(s.At), Ciphertext())
	if err != nil {
		return 0, err
	}
	defer r.Close()
	return io.ReadFull(r, b)
}

// sourceBytes reads the new object's bytes from the source objects, for blocks that must be uploaded again to get more
// replicas.
type sourceBytes struct {
	ctx context.Context
	*composition
}

// ReadAt reads len(b) bytes at offset.
func (m sourceBytes) ReadAt(b []byte, offset int64) (n int, err error) {
	for _, s := range m.taken {
		if offset < s.Length && n < len(b) {
			part := b[n : n+int(min(int64(len(b)-n), s.Length-offset))]
			if _, err := m.put.client.readSource(m.ctx, s, part, s.Offset+offset); err != nil {
				return n, err
			}
			n += len(part)
			offset += int64(len(part))
		}
		offset -= s.Length
	}
	if trailer := m.options.trailer; offset >= 0 && offset < int64(len(trailer)) {
		n += copy(b[n:], trailer[offset:])
	}
	if n < len(b) {
		return n, io.EOF
	}
	return n, nil
}

func (m *composition) addLoose(ctx context.Context, b []byte) error {
	m.loose = append(m.loose, b...)
	return m.storeLoose(ctx, m.put.client.cfg.BlockSize)
}

// storeLoose begins to store the buffered bytes (m.loose) as blocks, until fewer than least bytes remain.
func (m *composition) storeLoose(ctx context.Context, least int) error {
	c := m.put.client
	for len(m.loose) >= least {
		if err := m.makeRoom(ctx); err != nil {
			return err
		}
		n := min(len(m.loose), c.cfg.BlockSize)
		cost, err := c.putBudget.Acquire(ctx, n)
		if err != nil {
			return err
		}
		pc := &cut.Piece{Offset: m.size, Plain: c.buffers.Get(n), Cost: cost}
		copy(pc.Plain, m.loose)
		m.page.mixed = true
		m.put.startBlock(ctx, m.fail, m.page, pc)
		m.size += int64(n)
		m.loose = append(m.loose[:0], m.loose[n:]...)
	}
	return nil
}

// makeRoom appends the current batch of the block list to the staged upload if the batch is full, and starts a new
// batch.
func (m *composition) makeRoom(ctx context.Context) error {
	if len(m.page.blocks) < protocol.MaxBlocksPerPage {
		return nil
	}
	if err := m.awaitBlocks(); err != nil {
		return err
	}
	err := m.upload.appendPage(ctx, m.page)
	m.page = newPage()
	return err
}
