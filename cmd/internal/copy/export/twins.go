package export

import (
	"context"
	"crypto/sha256"
	"io"
	"sync"

	"github.com/ashlar/ashlar/cmd/internal/copy/export/target"
)

// The old and the new name of a moved object may be hard links to one file. If that rots, the cluster has the content only
// under the new name. So before a run reports the content of an earlier run as lost, it reads the catalogs in search of a
// twin: another version with the same checksum.

// maxTwinSearch bounds the damaged files of one bucket for which a run looks for twins.
const maxTwinSearch = 10_000

type twinSearch struct {
	mu sync.Mutex
	// damaged is keyed by checksum.
	damaged map[string][]Entry
	count   int
}

// add ignores an entry that the cluster has under its own name, or for which an earlier run has searched.
func (s *twinSearch) add(e Entry) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if e.Until == 0 || e.Path != "" || e.Lost || s.count == maxTwinSearch {
		return
	}
	if s.damaged == nil {
		s.damaged = map[string][]Entry{}
	}
	s.damaged[e.SHA256] = append(s.damaged[e.SHA256], e)
	s.count++
}

// repairFromTwins leaves it to exportBucket to report the files that it cannot repair.
func (w *writer) repairFromTwins(ctx context.Context, s *twinSearch) error {
	for _, bucket := range w.Catalogs() {
		if s.count == 0 {
			break
		}
		for twin, err := range w.entries(ctx, bucket, "", "") {
			if err != nil && !isUnreadable(err) {
				return err
			}
			var left []Entry
			for _, e := range s.damaged[twin.SHA256] {
				if isInCluster := twin.File == e.File && twin.Until == 0; isInCluster || twin.File != e.File && w.repairFromTwin(ctx, e, twin) {
					s.count--
				} else {
					left = append(left, e)
				}
			}
			if len(left) < len(s.damaged[twin.SHA256]) {
				s.damaged[twin.SHA256] = left
			}
			if s.count == 0 {
				break
			}
		}
	}
	return context.Cause(ctx)
}

func (w *writer) repairFromTwin(ctx context.Context, e, twin Entry) (repaired bool) {
	if sum, _ := w.hashFile(ctx, twin.Location()); sum == e.SHA256 {
		content, err := w.files.Open(ctx, twin.Location())
		return err == nil && w.replaceContent(ctx, e, twin, content)
	}
	if twin.Until != 0 {
		return false
	}
	if twin.Bucket >= e.Bucket && w.isChosen(twin.Bucket) {
		w.suspectsOf(twin.Bucket).put(twin.contentKey(), twin.Name)
	} else {
		w.warnf(twin.Bucket, "the file of %s may be damaged; a run with --verify 100 sends it again", twin.describe())
	}
	content, err := (&source{client: w.Client, bucket: twin.Bucket}).open(ctx, twin)
	return err == nil && w.replaceContent(ctx, e, twin, content)
}

// replaceContent needs no journal, because the put fails unless content is what the catalog says of e.File.
func (w *writer) replaceContent(ctx context.Context, e, twin Entry, content io.ReadCloser) (replaced bool) {
	defer content.Close()
	verified := &verifier{
		ReadCloser: content, export: w.Reader, damaged: func(cause error) error { return cause }, size: e.Size, want: e.SHA256, hash: sha256.New(),
	}
	if w.files.Put(ctx, target.File{Name: e.File, Size: e.Size, Modified: e.Modified, Durable: true}, verified) != nil {
		return false
	}
	w.countDamage()
	w.warnf(e.Bucket, "the file of %s is missing or damaged in the target, so it is sent again from %s, which has the same content", e.describe(), twin.describe())
	return true
}
