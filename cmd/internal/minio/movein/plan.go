package movein

import (
	"cmp"
	"compress/gzip"
	"context"
	"encoding/gob"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/internal/disk/durablefile"
)

const (
	// planPrefix begins the name of a plan, a file in the first data folder. It has planEntry values, in gob and gzip.
	planPrefix = "_minio-free-"
	// checkEvery is the number of deletions between two checks that MinIO is still stopped.
	checkEvery = 1000
)

var errPlanOutdated = errors.New("the same command verifies the remaining files again")

// planEntry names a file as it was verified, or a folder that is removed if it has no files.
type planEntry struct {
	// Path is relative to the data folder with the index Drive, so a copied volume's plan cannot delete the original.
	Drive          int
	Path           string
	IsFolder       bool
	Size, Modified int64
	// Object is set for the first file of each object. Until release 0.8, only freeing on the way set it.
	Object objectName
}

// describeFile refuses a path through a symbolic link, whose target may not be MinIO's.
func describeFile(drives []string, path string) (planEntry, error) {
	resolved, err := filepath.EvalSymlinks(path)
	if err != nil {
		return planEntry{}, err
	}
	drive := slices.IndexFunc(drives, func(d string) bool { return strings.HasPrefix(path, d+string(filepath.Separator)) })
	if resolved != path || drive < 0 {
		return planEntry{}, fmt.Errorf("%s leads through a symbolic link to %s", path, resolved)
	}
	info, err := os.Lstat(path)
	if err != nil {
		return planEntry{}, err
	}
	e := planEntry{Drive: drive, Path: path[len(drives[drive])+1:], IsFolder: info.IsDir()}
	if !e.IsFolder {
		e.Size = info.Size()
		e.Modified = info.ModTime().UnixNano()
	}
	return e, nil
}

// describeFiles leaves out those that are gone.
func describeFiles(drives, paths []string) (files []planEntry, err error) {
	for _, path := range paths {
		switch e, err := describeFile(drives, path); {
		case err == nil:
			files = append(files, e)
		case !errors.Is(err, fs.ErrNotExist):
			return nil, err
		}
	}
	return files, nil
}

type planWriter struct {
	*gob.Encoder
	id     string
	packer *gzip.Writer
	// file is nil in a dry run, and after finish.
	file *os.File
}

func planPath(drives []string, id string) string { return filepath.Join(drives[0], planPrefix+id) }

func createPlan(drives []string, isDryRun bool) (w *planWriter, err error) {
	if isDryRun {
		return &planWriter{Encoder: gob.NewEncoder(io.Discard)}, nil
	}
	w = &planWriter{id: fmt.Sprintf("%08x", rand.Uint32())}
	w.file, err = os.OpenFile(planPath(drives, w.id), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return nil, err
	}
	w.packer = gzip.NewWriter(w.file)
	w.Encoder = gob.NewEncoder(w.packer)
	return w, nil
}

func (w *planWriter) addObject(name objectName, files []planEntry) error {
	for i, e := range files {
		if i == 0 {
			e.Object = name
		}
		if err := w.Encode(e); err != nil {
			return err
		}
	}
	return nil
}

// finish makes the plan durable.
func (w *planWriter) finish() error {
	err := cmp.Or(w.packer.Close(), w.file.Sync(), w.file.Close(), durablefile.SyncDir(filepath.Dir(w.file.Name())))
	if err == nil {
		w.file = nil
	}
	return err
}

// discard removes an unfinished plan.
func (w *planWriter) discard() {
	if w.file != nil {
		_ = w.file.Close()
		_ = os.Remove(w.file.Name()) // removePlans tries again.
	}
}

func removePlans(drives []string) {
	for _, path := range listWithPrefix(drives[0], planPrefix) {
		_ = os.Remove(path) // A plan that the record does not name is never executed.
	}
}

func listWithPrefix(folder, prefix string) (paths []string) {
	entries, _ := os.ReadDir(folder)
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), prefix) {
			paths = append(paths, filepath.Join(folder, e.Name()))
		}
	}
	return paths
}

// executePlan is idempotent. It stops with errPlanOutdated if the plan is damaged, or a file has changed. It leaves and returns
// the files of the objects whose BUCKET/NAME is in spared.
func executePlan(ctx context.Context, drives []string, id string, checkStopped func() error, spared []string) (map[string][]planEntry, error) {
	left := map[string][]planEntry{}
	removed, object, isSpared := 0, "", false
	err := readPlan(ctx, drives, id, func(e planEntry) error {
		if e.Object.Bucket != "" {
			object = e.Object.String()
			isSpared = slices.Contains(spared, object)
		}
		if isSpared && !e.IsFolder {
			left[object] = append(left[object], e)
			return nil
		}
		if removed%checkEvery == 0 {
			if err := checkStopped(); err != nil {
				return err
			}
		}
		removed++
		return e.remove(drives)
	})
	return left, err
}

// readPlan visits the entries in order. It stops with errPlanOutdated where the plan is damaged.
func readPlan(ctx context.Context, drives []string, id string, visit func(planEntry) error) error {
	unreadable := func(err error) error {
		return fmt.Errorf("cannot read the list of verified files: %v; %w", err, errPlanOutdated)
	}
	file, err := os.Open(planPath(drives, id))
	if err != nil {
		return unreadable(err)
	}
	defer file.Close()
	unpacker, err := gzip.NewReader(file)
	if err != nil {
		return unreadable(err)
	}
	decoder := gob.NewDecoder(unpacker)
	for ctx.Err() == nil {
		var e planEntry
		switch err := decoder.Decode(&e); {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil || e.Drive < 0 || e.Drive >= len(drives) || !filepath.IsLocal(e.Path):
			return unreadable(cmp.Or(err, fs.ErrInvalid))
		}
		if err := visit(e); err != nil {
			return err
		}
	}
	return ctx.Err()
}

func (e planEntry) locate(drives []string) string { return filepath.Join(drives[e.Drive], e.Path) }

func (e planEntry) remove(drives []string) error {
	path := e.locate(drives)
	switch now, err := describeFile(drives, path); {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return err
	case now.IsFolder != e.IsFolder || now.Size != e.Size || now.Modified != e.Modified:
		return fmt.Errorf("%s has changed since it was verified, and stays; %w", path, errPlanOutdated)
	case e.IsFolder:
		removeEmptyTree(path)
	default:
		if err := os.Remove(path); err != nil {
			return fmt.Errorf("%w; fix that, and the same command deletes the rest", err)
		}
	}
	// The bucket's own folder has an entry if nothing in it stays.
	for dir := filepath.Dir(e.Path); filepath.Dir(dir) != "."; dir = filepath.Dir(dir) {
		if !removeEmptyFolder(filepath.Join(drives[e.Drive], dir)) {
			break
		}
	}
	return nil
}

func removeEmptyFolder(path string) (isRemoved bool) {
	info, err := os.Lstat(path)
	return errors.Is(err, fs.ErrNotExist) || err == nil && info.IsDir() && os.Remove(path) == nil
}

func removeEmptyTree(path string) {
	entries, _ := os.ReadDir(path) // An unreadable folder stays.
	for _, e := range entries {
		if e.IsDir() {
			removeEmptyTree(filepath.Join(path, e.Name()))
		}
	}
	removeEmptyFolder(path)
}
