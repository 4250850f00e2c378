package remote

import (
	"cmp"
	"context"
	"encoding/json"
	"encoding/xml"
	"fmt"
	"slices"
	"time"
)

func adminCall(name string, query ...string) call {
	return call{bucket: "minio", name: "admin/v3/" + name, query: query}
}

// Usage is what MinIO's scanner has last found on its disks. It does not use a listing.
type Usage struct {
	Counted time.Time `json:"lastUpdate"`
	Buckets map[string]struct {
		// Names also counts deleted names that still have versions.
		Names int64 `json:"objectsCount"`
	} `json:"bucketsUsageInfo"`
}

// Usage returns an empty result if the store is not MinIO, or does not report its usage to this key.
func (s *Store) Usage(ctx context.Context) (u Usage) {
	if !s.IsMinIO() {
		return u
	}
	if text, _, err := s.fetch(ctx, adminCall("datausageinfo")); err != nil || json.Unmarshal(text, &u) != nil {
		return Usage{}
	}
	return u
}

// maxUploadProbes bounds the names that ListsOnlyForeignUploads asks about.
const maxUploadProbes = 100

// ListsOnlyForeignUploads reports whether all uploads in the bucket's listing are known to belong to other buckets. MinIO
// lists those of all buckets, unless the prefix is the name of an object.
func (s *Store) ListsOnlyForeignUploads(ctx context.Context, bucket string) bool {
	list := func(prefix string) (names []string, isWhole bool) {
		var page struct {
			Names       []string `xml:"Upload>Key"`
			IsTruncated bool
		}
		text, _, err := s.fetch(ctx, call{bucket: bucket, query: []string{"uploads", "", "prefix", prefix}})
		if err != nil || xml.Unmarshal(text, &page) != nil {
			return nil, false
		}
		return slices.Compact(slices.Sorted(slices.Values(page.Names))), !page.IsTruncated
	}
	if !s.IsMinIO() {
		return false
	}
	names, isWhole := list("")
	return isWhole && len(names) <= maxUploadProbes && !slices.ContainsFunc(names, func(name string) bool {
		own, isWhole := list(name)
		return len(own) > 0 || !isWhole
	})
}

// Quota returns the limit of a bucket in bytes, or 0 if it has none. S3 has no request for it, so told is set only for
// MinIO, whose admin API has one.
func (s *Store) Quota(ctx context.Context, bucket string) (bytes int64, told bool, err error) {
	if !s.IsMinIO() {
		// A proxy replaces the header Server. MinIO also names itself when it refuses a HEAD.
		if _, _, err := s.Current(ctx, bucket, "ashlar-import-probe"); err != nil && !IsRefusal(err) {
			return 0, false, err
		}
	}
	if !s.IsMinIO() {
		return 0, false, nil
	}
	text, _, err := s.fetch(ctx, adminCall("get-bucket-quota", "bucket", bucket))
	if err != nil {
		return 0, false, err
	}
	return parseQuota(text)
}

func parseQuota(text []byte) (bytes int64, told bool, err error) {
	var limit struct {
		// MinIO releases differ in which of these two fields holds the quota.
		Size, Quota int64
		// QuotaType is "fifo" in old MinIO releases for a quota that never rejects writes.
		QuotaType string
	}
	if err := json.Unmarshal(text, &limit); err != nil || limit.Size < 0 || limit.Quota < 0 {
		return 0, false, fmt.Errorf("the source's response is not a quota: %.80q", text)
	}
	if limit.QuotaType == "fifo" {
		return 0, true, nil
	}
	return cmp.Or(limit.Size, limit.Quota), true, nil
}
