package bucketsettings

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/cmd/internal/console/web"
	"github.com/ashlar/ashlar/cmd/internal/setup/apply"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/lifecycle"
	"github.com/ashlar/ashlar/protocol/pb"
)

// storedRules holds the lifecycle rules of a bucket. Bucket.Lifecycle is the version of those rules.
type storedRules struct {
	Bucket client.Bucket
	lifecycle.Config
}

func readRules(r *web.Request) (s storedRules, err error) {
	s.Bucket, err = readBucket(r, client.WithSettings(pb.SettingKind_SETTING_KIND_LIFECYCLE))
	if setting, found := s.Bucket.Setting(pb.SettingKind_SETTING_KIND_LIFECYCLE); found && err == nil {
		s.Config, _, err = lifecycle.Decode(setting.Value)
	}
	return s, err
}

// readShownRules fails unless the rules are still those that the page has shown.
func readShownRules(r *web.Request) (storedRules, error) {
	shown, err := shownVersion(r)
	if err != nil {
		return storedRules{}, err
	}
	s, err := readRules(r)
	if err == nil && s.Bucket.Lifecycle != shown {
		err = errChanged
	}
	return s, err
}

// Hiding names the rules that free no space, or is "".
func (s storedRules) Hiding() string { return apply.WarnOfHiding(s.Bucket, s.Config) }

// Counting names the rules through which overwrites destroy versions, or is "".
func (s storedRules) Counting() string { return apply.WarnOfCounting(s.Bucket, s.Config) }

func (s storedRules) find(id string) (int, error) {
	at := slices.IndexFunc(s.Rules, func(rule lifecycle.Rule) bool { return rule.ID == id })
	if at < 0 {
		return at, protocol.Errorf(protocol.NotFound, "bucket %s has no lifecycle rule %s; load the page again", s.Bucket.Name, protocol.Quote(id))
	}
	return at, nil
}

func storeRules(r *web.Request, rules lifecycle.Config, toast string) error {
	setting, err := client.LifecycleSetting(rules)
	if err == nil {
		err = replace(r, setting)
	}
	if err != nil {
		return err
	}
	return finish(r, "#lifecycle", toast)
}

// removeRule deletes one lifecycle rule. It needs no dry run, because removing a rule cannot expire additional objects.
func removeRule(r *web.Request) error {
	s, err := readShownRules(r)
	if err != nil {
		return err
	}
	id := r.URL.Query().Get("id")
	at, err := s.find(id)
	if err != nil {
		return err
	}
	s.Rules = slices.Delete(s.Rules, at, at+1)
	return storeRules(r, s.Config, "Removed the rule "+protocol.Quote(id))
}

type rulesTextView struct {
	review
	Text string
	// Unfit is the id of the lifecycle rule that the form cannot represent, if the text editor is shown for that
	// reason.
	Unfit string
}

func showRulesText(r *web.Request) error {
	s, err := readRules(r)
	if err != nil {
		return err
	}
	return renderRulesText(r, s, "")
}

func renderRulesText(r *web.Request, s storedRules, unfit string) error {
	var text bytes.Buffer
	if len(s.Rules) > 0 {
		document, err := s3.FormatLifecycle(s.Config)
		if err == nil {
			err = json.Indent(&text, document, "", "  ")
		}
		if err != nil {
			return err
		}
	}
	return render(r, "lifecycle.html", rulesTextView{review{Bucket: s.Bucket}, text.String(), unfit})
}

func submitRulesText(r *web.Request) error {
	s, err := readShownRules(r)
	if err != nil {
		return err
	}
	v := rulesTextView{Text: readText(r)}
	read, err := apply.ReadLifecycle("the rules", strings.NewReader(v.Text))
	if err != nil {
		return err
	}
	s.Rules = read.Rules // TransitionMinimum stays, because the text cannot have it.
	if v.review, err = reviewRules(r, s); err != nil {
		return err
	}
	if v.isAccepted {
		return storeRules(r, s.Config, "Saved the lifecycle rules")
	}
	return render(r, "lifecycle.html", v)
}
