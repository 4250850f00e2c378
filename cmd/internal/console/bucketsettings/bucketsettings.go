// Package bucketsettings has the console's pages for the usage and the settings of a bucket. Values are written as for
// `ashlar bucket set`, and the same code parses them. It does no authorization: every call uses the signed-in user's
// client.
//
// Invariants, by name:
//
//   - One form, one setting. A form submits only its own setting.
//   - Nothing is dropped. The policy is edited as its stored text, and public reading changes only its own statements.
//     A lifecycle rule that the form cannot hold is edited as JSON.
//   - No lost update. A change to the lifecycle rules, the CORS rules or the bucket policy succeeds only if they still
//     have the version that the page displayed.
//   - Dry run first. New lifecycle rules are stored only after a dry run of exactly these rules (dryrun.go). A change of
//     redundancy that converts objects shows its plan first (redundancy.go).
package bucketsettings

import (
	"embed"
	"html/template"
	"strings"

	"github.com/ashlar/ashlar/cmd/internal/console/web"
	"github.com/ashlar/ashlar/cmd/internal/setup/bucketsetting"
)

//go:embed templates assets
var files embed.FS

// Section returns the pages below /buckets/NAME/settings.
func Section() web.Section {
	routes := []web.Route{
		{Pattern: "GET /buckets/{bucket}/settings", Handle: showSettings},

		{Pattern: "GET /buckets/{bucket}/settings/rule", Handle: showRule},
		{Pattern: "POST /buckets/{bucket}/settings/rule", Handle: submitRule},
		{Pattern: "POST /buckets/{bucket}/settings/rule/remove", Handle: removeRule},
		{Pattern: "GET /buckets/{bucket}/settings/lifecycle", Handle: showRulesText},
		{Pattern: "POST /buckets/{bucket}/settings/lifecycle", Handle: submitRulesText},
		{Pattern: "GET /buckets/{bucket}/settings/dry-run", Handle: showDryRun},

		{Pattern: "GET /buckets/{bucket}/settings/policy", Handle: showPolicy},
		{Pattern: "POST /buckets/{bucket}/settings/policy", Handle: savePolicy},
		{Pattern: "POST /buckets/{bucket}/settings/policy/remove", Handle: removePolicy},
		{Pattern: "POST /buckets/{bucket}/settings/public", Handle: savePublicReading},

		{Pattern: "GET /buckets/{bucket}/settings/cors", Handle: showCORSRule},
		{Pattern: "POST /buckets/{bucket}/settings/cors", Handle: saveCORSRule},
		{Pattern: "POST /buckets/{bucket}/settings/cors/remove", Handle: removeCORSRule},
	}
	for _, s := range bucketsetting.All {
		if s.Label != "" {
			routes = append(routes, web.Route{Pattern: "POST /buckets/{bucket}/settings/" + s.Name, Handle: plainSetting{s}.save})
		}
	}
	return web.Section{Files: files, Routes: routes, Funcs: template.FuncMap{
		"setting": settingText, "join": strings.Join, "sizeText": sizeText, "actionText": actionText,
	}}
}
