package browse

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/console/web"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

func reviewDeletion(r *web.Request) error {
	s, err := readSelection(r)
	if err != nil {
		return err
	}
	end, firstFolder := time.Now().Add(scanTime), slices.IndexFunc(s.Items, func(it item) bool { return it.IsFolder })
	for i := range s.Items {
		it := &s.Items[i]
		if it.HoldsMore = it.IsFolder && i > firstFolder && time.Now().After(end); !it.IsFolder || it.HoldsMore {
			continue
		}
		inTime := client.OnPage(func(string) bool {
			it.HoldsMore = time.Now().After(end)
			return !it.HoldsMore
		})
		for e, err := range r.Client.List(r.Context(), s.Bucket, client.WithPrefix(it.Name), inTime, client.AcceptIncomplete()) {
			if err != nil {
				return err
			}
			it.Holds.Objects, it.Holds.Bytes = it.Holds.Objects+1, it.Holds.Bytes+e.Size
		}
	}
	return s.render(r, "delete.html", "objects", s)
}

func deleteSelection(r *web.Request) error {
	s, err := readSelection(r)
	if err == nil && s.HasFolders {
		err = r.Confirm(s.Bucket)
	}
	if err != nil {
		return err
	}
	if err := s.deleteObjects(r); err != nil {
		return err
	}
	jobs, err := s.deleteFolders(r)
	if err != nil {
		return err
	}
	what := text.Count(uint64(len(s.Items)), "item")
	if len(s.Items) == 1 {
		what = toastName(cmp.Or(s.Items[0].Name, s.Bucket+"/"))
	}
	if !awaitJobs(r, jobs...) {
		return r.Done(s.Back(), "Began to delete "+what)
	}
	return r.Done(s.Back(), "Deleted "+what)
}

// deleteObjects treats a missing object as deleted, so that resubmitting the form is idempotent.
func (s selection) deleteObjects(r *web.Request) error {
	var objects []client.Deletion
	for _, it := range s.Items {
		if !it.IsFolder {
			objects = append(objects, client.Deletion{Name: it.Name, IfVersion: it.Version})
		}
	}
	outcomes, err := r.Client.DeleteVersions(r.Context(), s.Bucket, objects)
	for i, done := range outcomes {
		failed := done.Err
		if errors.Is(failed, client.ErrPreconditionFailed) {
			if _, failed = r.Client.Stat(r.Context(), s.Bucket, objects[i].Name); failed == nil {
				failed = explainChange(done.Err, objects[i].Name)
			}
		}
		if !errors.Is(failed, client.ErrNotFound) {
			err = cmp.Or(err, failed)
		}
	}
	return err
}

func (s selection) deleteFolders(r *web.Request) (jobs []client.Version, err error) {
	for _, it := range s.Items {
		if !it.IsFolder {
			continue
		}
		id, err := r.Client.DeletePrefix(r.Context(), s.Bucket, it.Name)
		if errors.Is(err, client.ErrLimitExceeded) && len(jobs) > 0 && awaitJobs(r, jobs...) {
			jobs = nil
			id, err = r.Client.DeletePrefix(r.Context(), s.Bucket, it.Name)
		}
		if err == nil {
			jobs = append(jobs, id)
		} else if !errors.Is(err, client.ErrNotFound) {
			return nil, err
		}
	}
	return jobs, nil
}

// explainChange explains the failure of a change that was conditional on the version shown on the page.
func explainChange(err error, name string) error {
	if errors.Is(err, client.ErrPreconditionFailed) || errors.Is(err, client.ErrChanged) {
		return protocol.Errorf(protocol.PreconditionFailed, "%s was changed after this page showed it, and stays as it is; load the page again",
			protocol.Quote(name))
	}
	return err
}
