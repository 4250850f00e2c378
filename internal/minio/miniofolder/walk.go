package miniofolder

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"path/filepath"
	"slices"
	"strings"
	"sync"
)

// afterAll sorts after every character. A prefix with it sorts after all names with that prefix.
const afterAll = "\xff"

var errStopped = errors.New("the caller has ended the walk")

// Objects iterates over the objects whose names begin with prefix, in byte order. It includes objects below other objects,
// which MinIO's listing omits. An error ends the iteration; a problem of one object is in its Err. A folder that cannot be
// listed is an object with Err, whose name is the prefix of those that may be missing.
func (s *Store) Objects(ctx context.Context, bucket, prefix string) iter.Seq2[Object, error] {
	return s.ObjectsAfter(ctx, bucket, prefix, "")
}

// ObjectsAfter is Objects for the names that sort after a given one. It reads no metadata of the others.
func (s *Store) ObjectsAfter(ctx context.Context, bucket, prefix, after string) iter.Seq2[Object, error] {
	return func(yield func(Object, error) bool) {
		err := s.checkBucket(bucket)
		if err == nil {
			w := walk{Listing: &Listing{Bucket: bucket, Prefix: prefix, After: after}, store: s, ctx: ctx, yield: yield}
			err = w.run()
		}
		if err == nil {
			err = s.CheckStopped()
		}
		if err != nil && !errors.Is(err, errStopped) {
			yield(Object{}, err)
		}
	}
}

// Listing selects the objects of List.
type Listing struct {
	Bucket, Prefix, After string
	// Delimiter says that the caller needs only one name of each common prefix. The names of such a prefix may then come in any
	// order, and more than once.
	Delimiter string
	// Omits may be nil. It is asked before the metadata of a name is read.
	Omits func(name string) bool
}

// CommonPrefix returns the common prefix that stands for a name in S3's listing, or "".
func (l *Listing) CommonPrefix(name string) string {
	rest, isBelow := strings.CutPrefix(name, l.Prefix)
	stem, _, found := strings.Cut(rest, l.Delimiter)
	if !isBelow || !found || l.Delimiter == "" {
		return ""
	}
	return name[:len(l.Prefix)+len(stem)+len(l.Delimiter)]
}

// SkipPrefix moves After past the names with a prefix. It may be called during the iteration.
func (l *Listing) SkipPrefix(prefix string) { l.After = max(l.After, prefix+afterAll) }

// List is ObjectsAfter for serving clients. It goes on without a drive that has disappeared, while the others suffice. It reads
// only as many drives as a vote needs, so its objects are only for their metadata: not for Read, Files or Outvoted.
func (s *Store) List(ctx context.Context, l *Listing) iter.Seq2[Object, error] {
	return func(yield func(Object, error) bool) {
		w := walk{Listing: l, store: s, ctx: ctx, yield: yield, isBrief: true}
		err := w.run()
		if err != nil && !errors.Is(err, errStopped) {
			yield(Object{}, err)
		}
	}
}

type walk struct {
	*Listing
	store *Store
	ctx   context.Context
	yield func(Object, error) bool
	// dataFolders has the folders with the parts of the last object. Not entering them saves seeks.
	dataFolders map[string]bool
	// isBrief is set by List. ahead has the objects that it has looked up before their turn, and visits counts all lookups.
	isBrief bool
	ahead   map[string]Object
	visits  int
}

// run begins in the folder of the prefix, since the folders above it may be large.
func (w *walk) run() error {
	folder := w.Prefix[:strings.LastIndex(w.Prefix, "/")+1]
	if !isBucketName(w.Bucket) || !isPlainPath(strings.TrimSuffix(w.Bucket+"/"+folder, "/")) {
		return nil
	}
	if folder == "" {
		return w.enter("", allSets)
	}
	if err := w.store.checkParents(w.Bucket + "/" + folder); err != nil {
		return w.yieldUnlisted(folder, err)
	}
	if err := w.visit(folder, allSets); err != nil {
		return err
	}
	return w.enter(folder, allSets)
}

// findStart returns the least step of a folder that is still wanted. isAhead is false if the walk has passed the folder.
func (w *walk) findStart(folder string) (from string, isAhead bool) {
	start := max(w.Prefix, w.After)
	rest, isInside := strings.CutPrefix(start, folder)
	if !isInside {
		return "", start < folder
	}
	if slash := strings.Index(rest, "/"); slash >= 0 {
		return rest[:slash+1], true
	}
	return rest, rest != afterAll
}

// enter walks a folder, whose name is empty or ends in a slash.
func (w *walk) enter(folder string, sets setMask) error {
	if len(folder) > maxName {
		return w.yieldUnlisted(folder, tooLarge("its name", maxName, "bytes"))
	}
	var r *stepRange
	for next := ""; ; {
		from, isAhead := w.findStart(folder)
		if !isAhead {
			return nil
		}
		next = max(next, from)
		if r == nil || !r.covers(next) {
			var err error
			r, err = w.findSteps(filepath.Join(w.Bucket, folder), sets, next)
			if err != nil {
				err = w.yieldUnlisted(folder, err)
			}
			if err != nil {
				return err
			}
		}
		i := r.search(next)
		switch {
		case i == len(r.steps) && r.end != "":
			next = r.end
			continue
		case i == len(r.steps) || !strings.HasPrefix(folder+r.steps[i].text, w.Prefix):
			return nil
		}
		w.readAhead(folder, r.steps[i:])
		if err := w.take(folder, r.steps[i]); err != nil {
			return err
		}
		next = r.steps[i].text + "\x00"
	}
}

func (w *walk) take(folder string, s step) error {
	if err := w.ctx.Err(); err != nil {
		return err
	}
	inner, enters := strings.CutSuffix(folder+s.text, enterFolder)
	switch {
	case !enters:
		return w.visit(strings.TrimSuffix(inner, visitObject), s.sets)
	case w.dataFolders[strings.TrimSuffix(inner, "/")]:
		return nil
	case w.CommonPrefix(inner) != "" && w.CommonPrefix(folder) == "":
		left := maxSampled
		if err := w.sample(inner, s.sets, &left); err != nil {
			return err
		}
	}
	return w.enter(inner, s.sets)
}

// sample visits the first entries of a folder on one drive. Usually the caller then skips the folder, which is never sorted.
func (w *walk) sample(folder string, sets setMask, left *int) error {
	drives := w.store.selectSets(sets)[0]
	i := slices.IndexFunc(drives, drive.isComplete)
	if _, isAhead := w.findStart(folder); !isAhead || i < 0 {
		return nil
	}
	for entry, err := range readFolder(filepath.Join(drives[i].folder, w.Bucket, folder)) {
		if err != nil {
			return nil // enter reports it, unless other drives suffice.
		}
		var texts []string
		w.store.planSteps(entry, func(text string) { texts = append(texts, folder+text) })
		for _, text := range texts {
			*left--
			if inner, enters := strings.CutSuffix(text, enterFolder); enters {
				err = w.sample(inner, sets, left)
			} else {
				err = w.visit(strings.TrimSuffix(text, visitObject), sets)
			}
			if _, isAhead := w.findStart(folder); err != nil || !isAhead || *left <= 0 {
				return err
			}
		}
	}
	return nil
}

func (w *walk) wants(name string) bool {
	return name > w.After && strings.HasPrefix(name, w.Prefix) && !w.dataFolders[name] && (w.Omits == nil || !w.Omits(name))
}

func (w *walk) lookUp(name string, sets setMask) Object {
	return w.store.lookUp(w.Bucket, name, w.store.selectSets(sets), w.isBrief)
}

// readAhead looks up the next objects of a folder at the same time, so that a listing does not wait for one seek after another.
// It takes more of them as the listing gets longer.
func (w *walk) readAhead(folder string, steps []step) {
	first, isVisit := strings.CutSuffix(folder+steps[0].text, visitObject)
	_, isKnown := w.ahead[first]
	if !w.isBrief || !isVisit || isKnown || !w.wants(first) || w.CommonPrefix(first) != "" || len(steps) < minReadAhead {
		return
	}
	var lookups sync.WaitGroup
	objects := make([]Object, min(len(steps), w.visits, maxReadAhead))
	for i := range objects {
		name, isVisit := strings.CutSuffix(folder+steps[i].text, visitObject)
		if isVisit && w.wants(name) && w.CommonPrefix(name) == "" {
			lookups.Go(func() { objects[i] = w.lookUp(name, steps[i].sets) })
		}
	}
	lookups.Wait()
	w.ahead = map[string]Object{}
	for _, o := range objects {
		w.ahead[o.Name] = o
	}
}

func (w *walk) visit(name string, sets setMask) error {
	if !w.wants(name) {
		return nil
	}
	w.visits++
	o, isKnown := w.ahead[name]
	if !isKnown {
		o = w.lookUp(name, sets)
	}
	if errors.Is(o.Err, errGone) {
		return o.Err
	}
	if !o.Exists() && !o.Outvoted {
		return nil
	}
	w.dataFolders = map[string]bool{}
	for _, v := range o.Versions {
		w.dataFolders[o.Name+"/"+v.stored.dataFolder] = v.stored.dataFolder != nullID
	}
	if !w.yield(o, nil) {
		return errStopped
	}
	return nil
}

func (w *walk) yieldUnlisted(folder string, cause error) error {
	if err := w.ctx.Err(); err != nil {
		return err
	}
	if errors.Is(cause, errGone) {
		return cause
	}
	if len(folder) < len(w.Prefix) {
		folder = w.Prefix
	}
	if !w.yield(Object{Name: folder, Err: fmt.Errorf("%w: %w", ErrUnlisted, cause)}, nil) {
		return errStopped
	}
	return nil
}

// list calls use for the entries of a folder on each drive. It fails if too few drives can be read to see every name.
// With isBrief it may stop at a majority, since that outvotes whatever only the others have.
func (s set) list(ctx context.Context, path string, isBrief bool, use func(fs.DirEntry)) error {
	var lastErr error
	complete := 0
drives:
	for _, d := range s {
		if d.folder == "" {
			continue
		}
		isEmpty := true
		for entry, err := range readFolder(filepath.Join(d.folder, path)) {
			if ctx.Err() != nil {
				return ctx.Err()
			}
			if err != nil {
				lastErr = err
				continue drives
			}
			use(entry)
			isEmpty = false
		}
		if isEmpty && d.isGone() {
			lastErr = errGone
			continue
		}
		if d.isComplete() {
			complete++
		}
		if isBrief && s.isMajority(complete) {
			break
		}
	}
	if !s.isEnough(complete) {
		return asFailure(lastErr)
	}
	return nil
}
