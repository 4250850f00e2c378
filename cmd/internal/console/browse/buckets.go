package browse

import (
	"errors"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/cmd/internal/console/web"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/protocol"
)

// offeredTrash is the trash retention that the form for a new bucket offers.
const offeredTrash = 7 * 24 * time.Hour

type bucketsView struct {
	Query string
	// Sort is the requested order, as in bucketColumns. It is empty for the cluster's own order, by name.
	Sort             string
	IsTooLargeToSort bool

	Rows       []bucketRow
	Pager      web.Pager
	IsOperator bool
	Quota      web.OwnerQuota
	// UsageError says why the usage of some rows is missing.
	UsageError string
	// IsCounting is set if the usage of a row lacks objects.
	IsCounting bool
	// SignInCommand is set for the first key of a server, whose holder probably looks for the pages of operators.
	SignInCommand string
}

type bucketRow struct {
	client.Bucket
	// Usage is nil if the key may not list the whole bucket, and after an error.
	Usage  *client.Usage
	Access web.PublicAccess
}

func listBuckets(r *web.Request) error {
	v := bucketsView{Query: strings.TrimSpace(param(r, "q")), IsOperator: r.Who.Operator}
	read := v.readPage
	if order := param(r, "sort"); order != "" && order != "name" {
		v.Sort, read = order, v.readSortedPage
	}
	buckets, err := read(r)
	if err != nil {
		return err
	}
	if v.Rows, err = describeBuckets(r, buckets); err != nil {
		v.UsageError = web.DescribeError(err)
	}
	for _, row := range v.Rows {
		v.IsCounting = v.IsCounting || row.Usage != nil && row.Usage.Counting
	}
	if !r.Who.Operator && !r.IsRefresh() {
		v.Quota = r.ReadOwnerQuota()
		v.SignInCommand = r.SuggestOperatorLink()
	}
	return r.Render("buckets.html", web.Page{Title: "Buckets", Nav: "buckets", Data: v})
}

func (v *bucketsView) readPage(r *web.Request) ([]client.Bucket, error) {
	size := protocol.MaxListPage // metaservers remove the buckets of other owners from each page
	if r.Who.Operator {
		size = web.PageRows + 3 // one more, and the cluster's own two
	}
	buckets, more, err := web.TakePage(r.Client.ListBuckets(r.Context(),
		client.WithPrefix(v.Query), client.StartAfter(param(r, "after")), client.WithPageSize(size)))
	if v.Pager = r.Pager(); more {
		v.Pager = r.Pager(buckets[web.PageRows-1].Name)
	}
	return buckets, err
}

// bucketReaders limits the concurrent requests of one page load.
const bucketReaders = 8

// describeBuckets requests each bucket's usage separately. ListUsage would also evaluate permissions for all the buckets
// between those that the key can see. It returns all rows even with an error.
func describeBuckets(r *web.Request, buckets []client.Bucket) ([]bucketRow, error) {
	rows := make([]bucketRow, len(buckets))
	var group errgroup.Group
	group.SetLimit(bucketReaders)
	for i, b := range buckets {
		rows[i].Bucket = b
		group.Go(func() error {
			rows[i].Access = r.FindPublicAccess(b)
			u, err := r.Client.Usage(r.Context(), b.Name, client.WithLevel(client.Session))
			if err == nil {
				rows[i].Usage = &u
			} else if isRefusal(err) {
				return nil
			}
			return err
		})
	}
	return rows, group.Wait()
}

func createBucket(r *web.Request) error {
	name := strings.TrimSpace(r.PostFormValue("name"))
	if err := s3.CheckBucketName(name); err != nil {
		return err
	}
	var settings client.BucketChange
	if r.PostFormValue("versioning") != "" {
		settings.Versioning = client.VersioningEnabled
	}
	if r.PostFormValue("trash") != "" && r.Who.Operator {
		settings.TrashKeep = new(offeredTrash)
	}
	b, err := r.Client.CreateBucket(r.Context(), name, settings)
	if err != nil {
		return err
	}
	toast := "Created the bucket " + name
	if warning := report.WarnOfNewBuckets(r.DirectContext(), r.Direct); warning != "" && b.Code == 0 && b.Redundancy == 0 {
		toast += ". " + web.Sentence(warning)
	}
	return r.Done(web.BucketURL(name, ""), toast)
}

func deleteBucket(r *web.Request) error {
	name := r.PathValue("bucket")
	if err := r.Confirm(name); err != nil {
		return err
	}
	b, err := r.Client.DeleteBucket(r.Context(), name)
	if errors.Is(err, client.ErrBucketNotEmpty) {
		return protocol.Errorf(protocol.BucketNotEmpty, "%s; `ashlar rm -r --all-versions %s/` deletes all objects with their versions",
			protocol.AsError(err).Detail, name)
	}
	if err != nil {
		return err
	}
	// Best effort: most access keys may not abort the deleted bucket's multipart uploads. The uploads then expire, or
	// are aborted when a gateway recreates the bucket.
	_ = s3.EndUploads(r.DirectContext(), r.Direct, name, b.Version)
	return r.Done("/buckets", "Deleted the bucket "+name)
}
