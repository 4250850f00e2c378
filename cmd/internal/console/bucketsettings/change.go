package bucketsettings

import (
	"errors"
	"fmt"
	"strings"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/app/literal"
	"github.com/ashlar/ashlar/cmd/internal/console/web"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/cmd/internal/setup/bucketsetting"
	"github.com/ashlar/ashlar/protocol"
)

// plainSetting is a setting whose form has one value.
type plainSetting struct{ bucketsetting.Setting }

func (s plainSetting) save(r *web.Request) error {
	var change client.BucketChange
	if err := s.ParseFlag(s.readValue(r), &change); err != nil {
		return protocol.Errorf(protocol.InvalidArgument, "%s must be %s", s.Label, err.Error())
	}
	if err := literal.CheckPeriod(s.Name, s.readValue(r)); err != nil {
		return err
	}
	change.AcceptZoneLoss = s.Name == "code" && r.PostFormValue("accept-zone-loss") != ""
	if isIrreversible(change) {
		if err := r.Confirm(r.PathValue("bucket")); err != nil {
			return err
		}
	}
	isApproved, err := s.reviewRedundancy(r, &change)
	if err != nil || !isApproved {
		return err
	}
	if err := setBucket(r, change); err != nil {
		return err
	}
	toast := "Changed " + s.Label
	if change.Redundancy != nil {
		if warning := report.WarnOfFewNodes(r.DirectContext(), r.Direct, *change.Redundancy); warning != "" {
			toast += ". " + web.Sentence(warning)
		}
	}
	return finish(r, "", toast)
}

// readValue returns the submitted value in the syntax of the corresponding command-line flag.
func (s plainSetting) readValue(r *web.Request) string {
	value := strings.TrimSpace(r.PostFormValue("value"))
	if s.Name == "retention" && value != "none" {
		value += ":" + strings.TrimSpace(r.PostFormValue("period")) + r.PostFormValue("unit")
	}
	return value
}

func isIrreversible(change client.BucketChange) bool {
	return change.ObjectLock || change.DefaultRetention != nil && change.DefaultRetention.Mode == client.Compliance
}

func setBucket(r *web.Request, change client.BucketChange) error {
	name := r.PathValue("bucket")
	if change.Redundancy != nil {
		return setCopies(r, name, change)
	}
	_, err := r.Client.SetBucket(r.Context(), name, change)
	return err
}

// setCopies sets a bucket's replication factor. It refuses a bucket with an erasure code, which the change would turn
// off; the code may have been set after the form was loaded.
func setCopies(r *web.Request, name string, change client.BucketChange) error {
	b, err := r.Client.Bucket(r.Context(), name)
	if err != nil {
		return err
	}
	if b.Code != 0 {
		return protocol.Errorf(protocol.InvalidArgument, "the bucket has the erasure code %s in place of copies; turn it off first", b.Code)
	}
	_, err = r.Client.SetBucket(r.Context(), name, change, client.IfVersion(b.Version))
	return err
}

// errChanged refuses a form whose setting is no longer what the page has shown.
var errChanged = protocol.Errorf(protocol.PreconditionFailed,
	"somebody has changed this since the page was opened; nothing was saved, so copy your input and load the page again")

// shownVersion returns the version of the rules or the policy that the page has shown.
func shownVersion(r *web.Request) (client.Version, error) {
	return protocol.ParseVersion(r.URL.Query().Get("version"))
}

// checkShown returns errChanged unless the page has shown this version.
func checkShown(r *web.Request, current client.Version) error {
	shown, err := shownVersion(r)
	if err == nil && shown != current {
		return errChanged
	}
	return err
}

// replace stores a setting if it still has the version that the page has shown.
func replace(r *web.Request, setting client.Setting) error {
	shown, err := shownVersion(r)
	if err != nil {
		return err
	}
	setting.IfVersion = &shown
	if err = setBucket(r, client.BucketChange{Settings: &client.Settings{setting}}); errors.Is(err, client.ErrPreconditionFailed) {
		return errChanged
	}
	return err
}

// readText returns the form's text area, with the browser's CRLF line breaks converted back to LF.
func readText(r *web.Request) string {
	return strings.ReplaceAll(r.PostFormValue("text"), "\r\n", "\n")
}

// settingText returns the current value of a bucket setting, to prefill its form.
func settingText(name string, b client.Bucket) (string, error) {
	s, found := bucketsetting.Find(name)
	if !found {
		return "", fmt.Errorf("bucketsetting.All has no row %q", name)
	}
	return s.Text(b), nil
}
