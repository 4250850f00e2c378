package bucketsettings

import (
	"encoding/json"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/cmd/internal/console/web"
	"github.com/ashlar/ashlar/cmd/internal/setup/bucketsetting"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const kindCORS = pb.SettingKind_SETTING_KIND_CORS

// corsValue is the setting as gateways store it. s3.Bucket.SetCORS cannot make a change depend on the shown version.
type corsValue struct{ CORSRule s3.CORS }

type storedCORS struct {
	Bucket string
	// Rules is empty and Version zero if the bucket has no rules.
	Rules   s3.CORS
	Version client.Version
}

func readCORS(r *web.Request) (storedCORS, error) {
	b, err := readBucket(r, client.WithSettings(kindCORS))
	setting, found := b.Setting(kindCORS)
	var value corsValue
	if err == nil && found && json.Unmarshal(setting.Value, &value) != nil {
		err = protocol.Errorf(protocol.Unsupported, "the stored CORS rules cannot be read; replace them with `aws s3api put-bucket-cors`")
	}
	return storedCORS{b.Name, value.CORSRule, setting.Version}, err
}

type corsRuleView struct {
	storedCORS
	s3.CORSRule
	// Position is the index of the rule, or the number of rules for a new one.
	Position int
}

// IsNew reports whether saving adds a rule.
func (v corsRuleView) IsNew() bool { return v.Position == len(v.Rules) }

// Methods returns the methods that a rule can allow.
func (corsRuleView) Methods() []string {
	return []string{http.MethodGet, http.MethodHead, http.MethodPut, http.MethodPost, http.MethodDelete}
}

// Allows reports whether the rule has a method.
func (v corsRuleView) Allows(method string) bool { return slices.Contains(v.AllowedMethod, method) }

// readCORSRule returns the rule at the position in the parameter rule. A position has meaning only in the version that
// the page has shown.
func readCORSRule(r *web.Request) (v corsRuleView, err error) {
	if v.storedCORS, err = readCORS(r); err != nil {
		return v, err
	}
	if err := checkShown(r, v.Version); err != nil {
		return v, err
	}
	position := r.URL.Query().Get("rule")
	v.Position, err = strconv.Atoi(position)
	if err != nil || v.Position < 0 || v.Position > len(v.Rules) {
		return v, noSuchCORSRule(position)
	}
	if v.IsNew() {
		// Browsers need the headers to send a signed request, and the ETag to complete a multipart upload.
		v.CORSRule = s3.CORSRule{AllowedMethod: []string{http.MethodGet, http.MethodHead}, AllowedHeader: []string{"*"}, ExposeHeader: []string{"ETag"}}
	} else {
		v.CORSRule = v.Rules[v.Position]
	}
	return v, nil
}

func noSuchCORSRule(position string) error {
	return protocol.Errorf(protocol.NotFound, "there is no CORS rule %s; choose one under Settings", protocol.Quote(position))
}

func showCORSRule(r *web.Request) error {
	v, err := readCORSRule(r)
	if err != nil {
		return err
	}
	return render(r, "cors.html", v)
}

func splitWords(text string) []string {
	return strings.FieldsFunc(text, func(c rune) bool { return c == ',' || unicode.IsSpace(c) })
}

// parseCORSRule reads the form. The rule keeps its id, and may keep origins that another client has stored.
func parseCORSRule(r *web.Request, old s3.CORSRule) (s3.CORSRule, error) {
	rule := s3.CORSRule{
		ID: old.ID, AllowedMethod: r.PostForm["method"],
		AllowedHeader: splitWords(r.PostFormValue("headers")), ExposeHeader: splitWords(r.PostFormValue("expose-headers")),
	}
	for _, origin := range splitWords(r.PostFormValue("origins")) {
		if !slices.Contains(old.AllowedOrigin, origin) {
			var err error
			if origin, err = bucketsetting.ParseOrigin(origin); err != nil {
				return rule, protocol.Errorf(protocol.InvalidArgument, "the origin %w", err)
			}
		}
		rule.AllowedOrigin = append(rule.AllowedOrigin, origin)
	}
	for _, header := range slices.Concat(rule.AllowedHeader, rule.ExposeHeader) {
		if err := bucketsetting.CheckCORSWord(header); err != nil {
			return rule, protocol.Errorf(protocol.InvalidArgument, "the header %w", err)
		}
	}
	if len(rule.AllowedOrigin) == 0 || len(rule.AllowedMethod) == 0 {
		return rule, protocol.Errorf(protocol.InvalidArgument, "a CORS rule needs at least one origin and one method")
	}
	if input := strings.TrimSpace(r.PostFormValue("max-age")); input != "" {
		seconds, err := bucketsetting.ParseMaxAge(input)
		if err != nil {
			return rule, protocol.Errorf(protocol.InvalidArgument, "the cache time must be %w", err)
		}
		rule.MaxAgeSeconds = &seconds
	}
	return rule, nil
}

func saveCORSRule(r *web.Request) error {
	v, err := readCORSRule(r)
	if err != nil {
		return err
	}
	rule, err := parseCORSRule(r, v.CORSRule)
	if err != nil {
		return err
	}
	if v.IsNew() {
		v.Rules = append(v.Rules, rule)
	} else {
		v.Rules[v.Position] = rule
	}
	return storeCORS(r, v.Rules, "Saved the CORS rule")
}

func removeCORSRule(r *web.Request) error {
	v, err := readCORSRule(r)
	if err != nil {
		return err
	}
	if v.IsNew() {
		return noSuchCORSRule(strconv.Itoa(v.Position))
	}
	return storeCORS(r, slices.Delete(v.Rules, v.Position, v.Position+1), "Removed the CORS rule")
}

func storeCORS(r *web.Request, rules s3.CORS, toast string) error {
	setting := client.Setting{Kind: kindCORS, Remove: len(rules) == 0}
	err := rules.Check()
	if err == nil && !setting.Remove {
		setting.Value, err = json.Marshal(corsValue{rules})
	}
	if err == nil {
		err = replace(r, setting)
	}
	if err != nil {
		return err
	}
	return finish(r, "#cors", toast)
}
