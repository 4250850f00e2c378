// Package foldersize adds up the current objects of a bucket by folder, for `ashlar du` and the console.
//
// It uses an ordinary recursive listing, so a caller learns nothing that it may not list. Names arrive in order, so a
// folder is complete as soon as a name outside it arrives. A scan therefore keeps only the folders of the last name and
// the largest complete ones, however many objects and folders the bucket has.
//
// A scan is no snapshot: an object that changes meanwhile counts as it was when the listing passed its name.
package foldersize

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/client"
)

// Config says what to add up.
type Config struct {
	Bucket, Prefix string
	// Depth is the number of levels of folders below Prefix. With 0, a scan has only a total.
	Depth int
	// MaxFolders bounds the folders of a Result.
	MaxFolders int
}

// Folder has the objects whose names begin with Prefix, including those in its subfolders.
type Folder struct {
	Prefix string
	client.Amount
}

// Result is what a scan has found so far.
type Result struct {
	Total client.Amount
	// Direct is the part of Total that is in no folder below the prefix.
	Direct client.Amount
	// Folders are the largest folders, the largest first. A folder always comes before its subfolders.
	Folders []Folder
	// Omitted counts the smaller folders.
	Omitted int64
}

// Scan is a listing that can be interrupted and resumed. It is not safe for concurrent use.
type Scan struct {
	cfg           Config
	after         string
	total, direct client.Amount
	// open has the folders of the last name, the outermost first.
	open []Folder
	// complete has fewer than twice MaxFolders, among them the largest so far.
	complete []Folder
	folders  int64
}

// New returns a scan that has not begun.
func New(cfg Config) *Scan { return &Scan{cfg: cfg} }

// Run continues the scan. Between two pages of the listing it calls proceed with the total so far, and stops if that
// returns false. After a stop or an error, another Run resumes at the next object.
func (s *Scan) Run(ctx context.Context, c *client.Client, proceed func(client.Amount) bool) (isDone bool, err error) {
	isDone = true
	onPage := client.OnPage(func(after string) bool {
		s.after = after
		isDone = proceed(s.total)
		return isDone
	})
	for e, err := range c.List(ctx, s.cfg.Bucket, client.WithPrefix(s.cfg.Prefix), client.StartAfter(s.after), onPage, client.AcceptIncomplete()) {
		if err != nil {
			return false, err
		}
		s.add(e.Name, e.Size)
	}
	return isDone, nil
}

func (s *Scan) add(name string, size int64) {
	s.after = name
	s.closeFoldersWithout(name)
	s.openFoldersOf(name)
	count(&s.total, size)
	for i := range s.open {
		count(&s.open[i].Amount, size)
	}
	if !strings.Contains(strings.TrimPrefix(name, s.cfg.Prefix), "/") {
		count(&s.direct, size)
	}
}

func count(sum *client.Amount, size int64) {
	sum.Objects++
	sum.Bytes += size
}

func (s *Scan) closeFoldersWithout(name string) {
	for last := len(s.open) - 1; last >= 0 && !strings.HasPrefix(name, s.open[last].Prefix); last-- {
		s.complete = append(s.complete, s.open[last])
		s.open = s.open[:last]
		if len(s.complete) >= 2*s.cfg.MaxFolders {
			s.complete = keepLargest(s.complete, s.cfg.MaxFolders)
		}
	}
}

func (s *Scan) openFoldersOf(name string) {
	parent := s.cfg.Prefix
	if len(s.open) > 0 {
		parent = s.open[len(s.open)-1].Prefix
	}
	for len(s.open) < s.cfg.Depth {
		folder, _, isInFolder := strings.Cut(strings.TrimPrefix(name, parent), "/")
		if !isInFolder {
			return
		}
		parent += folder + "/"
		s.open = append(s.open, Folder{Prefix: parent})
		s.folders++
	}
}

// keepLargest breaks ties by name, which puts a folder before a subfolder that has all its bytes.
func keepLargest(folders []Folder, limit int) []Folder {
	slices.SortFunc(folders, func(a, b Folder) int {
		return cmp.Or(cmp.Compare(b.Bytes, a.Bytes), strings.Compare(a.Prefix, b.Prefix))
	})
	return folders[:min(len(folders), limit)]
}

// Result returns the sums so far. Until the scan is done, the folders of the last name may still grow.
func (s *Scan) Result() Result {
	largest := keepLargest(slices.Concat(s.complete, s.open), s.cfg.MaxFolders)
	return Result{Total: s.total, Direct: s.direct, Folders: largest, Omitted: s.folders - int64(len(largest))}
}
