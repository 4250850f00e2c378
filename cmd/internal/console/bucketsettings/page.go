package bucketsettings

import (
	"errors"
	"strings"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/console/web"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

type settingsView struct {
	client.Bucket
	IsOperator bool
	// CodeEffect describes the storage overhead and fault tolerance of the bucket's erasure code. It is "" if the
	// bucket has none.
	CodeEffect string
	// CopiesWarning says why the replication factor is not in force.
	CopiesWarning string
	// VisitorsWarning says why visitors cannot reach a public bucket or a website.
	VisitorsWarning string
	// Usage, Rules, Policy and CORS are nil if the key may not read them.
	Usage  *client.Usage
	Rules  *storedRules
	Policy *storedPolicy
	CORS   *storedCORS
	// Access is also read for a live update, unlike that of web.Page.
	Access web.PublicAccess
	// Website is the bucket as fetched with its website configuration, or nil if the signed-in key may not read that.
	Website *client.Bucket
	// Endpoint is "" if the console knows no gateway. EndpointWarning says why clients may not reach it.
	Endpoint, Region, EndpointWarning string
}

func showSettings(r *web.Request) (err error) {
	name := r.PathValue("bucket")
	v := settingsView{
		IsOperator: r.Who.Operator, Endpoint: strings.TrimSuffix(r.S3.Endpoint, "/"), Region: r.S3.Region, EndpointWarning: r.WarnOfEndpoint(),
	}
	if v.Bucket, err = readBucket(r); errors.Is(err, client.ErrUnauthorized) {
		return render(r, "refused.html", nil)
	} else if err != nil {
		return err
	}
	v.CopiesWarning = report.WarnOfFewNodes(r.DirectContext(), r.Direct, v.Redundancy)
	if v.Code != 0 {
		v.CodeEffect = report.CodeText(v.Code, report.FitCode(r.DirectContext(), r.Direct, v.Code))
	}
	if v.Usage, err = ifReadable(r.Client.Usage(r.Context(), name)); err != nil {
		return err
	}
	// Read the lifecycle rules, policy, CORS rules and website separately, because an access key may be allowed to read
	// only some of them.
	if v.Rules, err = ifReadable(readRules(r)); err != nil {
		return err
	}
	if v.Policy, err = ifReadable(readPolicy(r)); err != nil {
		return err
	}
	if v.CORS, err = ifReadable(readCORS(r)); err != nil {
		return err
	}
	if v.Website, err = ifReadable(readBucket(r, client.WithSettings(pb.SettingKind_SETTING_KIND_WEBSITE))); err != nil {
		return err
	}
	v.Access = r.ReadPublicAccess(name)
	if v.Policy != nil || v.Website != nil {
		v.VisitorsWarning = report.WarnOfUnserved(r.DirectContext(), r.Direct, name)
	}
	return render(r, "settings.html", v)
}

// ifReadable returns a pointer to value. It returns nil without an error if access was denied or the value needs a
// newer release.
func ifReadable[T any](value T, err error) (*T, error) {
	if errors.Is(err, client.ErrUnauthorized) || protocol.KindOf(err) == protocol.Unsupported {
		return nil, nil
	}
	return &value, err
}

// WebsiteText returns the value of the form for the website.
func (v settingsView) WebsiteText() (string, error) { return settingText("website", *v.Website) }

// IsAtQuota reports that the bucket cannot grow.
func (v settingsView) IsAtQuota() bool {
	quota, total := v.Usage.Quota, v.Usage.Total
	return quota.Bytes > 0 && total.Bytes >= quota.Bytes || quota.Objects > 0 && total.Objects >= quota.Objects
}

// CopyChoices returns the numbers of copies that a bucket can have.
func (settingsView) CopyChoices() (choices []int) {
	for n := range protocol.MaxRedundancy {
		choices = append(choices, n+1)
	}
	return choices
}

func readBucket(r *web.Request, opts ...client.Option) (client.Bucket, error) {
	b, err := r.Client.Bucket(r.Context(), r.PathValue("bucket"), opts...)
	if err != nil {
		return b, err
	}
	if b.State == client.BucketAbsent {
		return b, protocol.Errorf(protocol.NoSuchBucket, "there is no bucket %s; the page Buckets lists those that you may see", b.Name)
	}
	return b, report.CheckMigrated(b)
}

func render(r *web.Request, file string, view any) error {
	page := r.BucketPage(r.PathValue("bucket"), "settings")
	page.Data = view
	return r.Render(file, page)
}

// finish redirects to a section of the settings page and shows a toast.
func finish(r *web.Request, part, toast string) error {
	return r.Done(web.BucketURL(r.PathValue("bucket"), "/settings")+part, toast)
}
