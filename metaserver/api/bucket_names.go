package api

import (
	"strings"
	"time"

	"github.com/ashlar/ashlar/internal/s3/slashes"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol/pb"
)

// maxComparedFolders bounds the top folders of a bucket that are looked up in their short form.
const maxComparedFolders = 200

func (a *API) checkNames(r state.Reader, maxAge time.Duration) ([]slashes.Mixed, error) {
	cluster, err := state.ClusterRow(r)
	if err != nil {
		return nil, err
	}
	return a.forms.find(a.cfg.Now(), maxAge, func() ([]slashes.Mixed, error) { return listMixedNames(r, a.hasMinIOAccess(cluster)) })
}

// listMixedNames takes two seeks for a bucket without leading slashes.
func listMixedNames(r state.Reader, isLikeMinIO bool) (all []slashes.Mixed, err error) {
	for q := new(pb.ListRequest); ; {
		page, err := state.ListObjects(r, q)
		if err != nil {
			return nil, err
		}
		for _, bucket := range page.GetPrefixes() {
			mixed, err := findMixedNames(r, bucket, isLikeMinIO)
			if err != nil {
				return nil, err
			}
			if mixed != nil {
				all = append(all, *mixed)
			}
		}
		if q.After = page.GetNext(); q.After == "" {
			return all, nil
		}
	}
}

func findMixedNames(r state.Reader, bucket string, isLikeMinIO bool) (*slashes.Mixed, error) {
	long, err := state.ListObjects(r, &pb.ListRequest{Bucket: bucket, Prefix: "/", After: "/", Limit: 1})
	if err != nil || len(long.GetObjects()) == 0 {
		return nil, err
	}
	if rule, err := state.SlashRule(r, bucket); err != nil || !rule.Drops(isLikeMinIO) {
		return nil, err
	}
	if long, err = state.ListObjects(r, &pb.ListRequest{Bucket: bucket, Prefix: "/", Delimiter: "/", Limit: maxComparedFolders}); err != nil {
		return nil, err
	}
	for _, prefix := range long.GetPrefixes() {
		folder, err := findSplitFolder(r, bucket, prefix)
		if err != nil || folder != "" {
			return &slashes.Mixed{Bucket: bucket, Folder: folder}, err
		}
	}
	// All long names are one entry of this listing.
	top, err := state.ListObjects(r, &pb.ListRequest{Bucket: bucket, Delimiter: "/", Limit: 2})
	if err != nil || len(top.GetObjects())+len(top.GetPrefixes()) < 2 {
		return nil, err
	}
	return &slashes.Mixed{Bucket: bucket}, nil
}

// findSplitFolder returns the folder to rename next, if the first one below prefix also has its short form.
func findSplitFolder(r state.Reader, bucket, prefix string) (string, error) {
	first, err := state.ListObjects(r, &pb.ListRequest{Bucket: bucket, Prefix: prefix, Limit: 1})
	if err != nil || len(first.GetObjects()) == 0 {
		return "", err
	}
	folders := slashes.Folders(first.GetObjects()[0].GetName())
	if len(folders) == 0 {
		return "", nil
	}
	short, err := state.ListObjects(r, &pb.ListRequest{Bucket: bucket, Prefix: slashes.Shorten(folders[0]), Limit: 1})
	if err != nil || len(short.GetObjects()) == 0 {
		return "", err
	}
	// Renaming the top folder would leave the repeated slashes below it, and no long name would find these objects.
	page, err := state.ListObjects(r, &pb.ListRequest{Bucket: bucket, Prefix: folders[0]})
	folder := folders[0]
	for _, o := range page.GetObjects() {
		if end := strings.LastIndex(o.GetName(), "//") + len("//"); end > len(folder) {
			folder = o.GetName()[:end]
		}
	}
	return folder, err
}
