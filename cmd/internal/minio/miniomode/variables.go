package miniomode

import (
	"cmp"
	"maps"
	"os/user"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/cmd/internal/app/keyfile"
	"github.com/ashlar/ashlar/cmd/internal/minio/minioimport"
	"github.com/ashlar/ashlar/cmd/internal/minio/movein"
	"github.com/ashlar/ashlar/internal/text/textfile"
	"github.com/ashlar/ashlar/protocol"
)

const variablePrefix = "MINIO_"

// variables has the MINIO_* variables that have not been used yet.
type variables struct {
	unused map[string]string
	// empty has the variables that are set, but have no value.
	empty      map[string]bool
	home, root string
	// mcFolder is the value of MC_CONFIG_DIR.
	mcFolder string
	// envFile is the file of MINIO_CONFIG_ENV_FILE, if any. envFileHasValues is set if it gives a MINIO_* variable a value.
	envFile          string
	envFileHasValues bool
	// passwordWithComment is the variable in that file whose value includes what looks like a comment, if any.
	passwordWithComment string
	// These are the results of applyPreset.
	foundPresets, absentPresets []string
	closedFolder                string
	// err is the first error in reading a value.
	err error
}

// ListVariables returns the sorted names of the MINIO_* variables in environ that have a value.
func ListVariables(environ []string) []string {
	return slices.Sorted(maps.Keys(parseEnviron(environ).unused))
}

func parseEnviron(environ []string) *variables {
	v := &variables{unused: map[string]string{}, empty: map[string]bool{}}
	for _, pair := range environ {
		name, value, _ := strings.Cut(pair, "=")
		v.add(name, value)
	}
	return v
}

func (v *variables) add(name, value string) {
	if name == "HOME" {
		v.home = value
	} else if name == "MC_CONFIG_DIR" {
		v.mcFolder = value
	} else if value == "" {
		v.empty[name] = true
	} else if strings.HasPrefix(name, variablePrefix) {
		v.unused[name] = value
	}
}

// findHome falls back to the user database, because systemd sets no HOME for a service that runs as root.
func (v *variables) findHome() string {
	if v.home == "" {
		if u, err := user.Current(); err == nil {
			return u.HomeDir
		}
	}
	return v.home
}

func readVariables(line CommandLine, environ []string) (*variables, error) {
	v := parseEnviron(environ)
	v.root = cmp.Or(line.root, "/")
	v.applyPreset(line, envFileVariable, presetEnvFile)
	if err := v.readEnvFile(v.take(envFileVariable)); err != nil {
		return nil, err
	}
	for _, p := range presetSecrets {
		v.applyPreset(line, p.variable, p.file, secretsFolder)
	}
	return v, nil
}

// readEnvFile lets the file in MINIO_CONFIG_ENV_FILE override the environment.
func (v *variables) readEnvFile(path string) error {
	if path == "" {
		return nil
	}
	content, err := textfile.Read(path)
	if err != nil {
		return refuse("MINIO_CONFIG_ENV_FILE: %w", err)
	}
	for i, line := range strings.Split(string(content), "\n") {
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
			continue
		}
		name, value, found := strings.Cut(strings.TrimPrefix(line, "export "), "=")
		if !found {
			return refuse("MINIO_CONFIG_ENV_FILE: line %d of %s must have the form NAME=VALUE", i+1, path)
		}
		name = strings.TrimSpace(name)
		value = v.parseValue(name, value)
		v.add(name, value)
		v.envFileHasValues = v.envFileHasValues || value != "" && strings.HasPrefix(name, variablePrefix)
	}
	v.envFile = path
	return nil
}

var (
	quotedWithComment = regexp.MustCompile(`^\s*("[^"]*"|'[^']*')\s+#`)
	comment           = regexp.MustCompile(`\s#`)
)

// parseValue removes the quotes and a trailing comment. An unquoted password keeps what looks like a comment, as in MinIO,
// because cutting it could lock clients out and leave root a shorter password.
func (v *variables) parseValue(name, text string) string {
	if match := quotedWithComment.FindStringSubmatch(text); match != nil {
		text = match[1]
	}
	value := strings.TrimSpace(text)
	if last := len(value) - 1; last > 0 && value[0] == value[last] && (value[0] == '"' || value[0] == '\'') {
		return value[1:last]
	}
	at := comment.FindStringIndex(text)
	if at == nil {
		return value
	}
	if name == "MINIO_ROOT_PASSWORD" || name == "MINIO_SECRET_KEY" {
		v.passwordWithComment = name
		return value
	}
	return strings.TrimSpace(text[:at[0]])
}

// take returns the value of the first name that is set, and marks it as used. NAME_FILE takes precedence over NAME.
func (v *variables) take(names ...string) string {
	for _, name := range names {
		if path := v.unused[name+"_FILE"]; path != "" {
			delete(v.unused, name+"_FILE")
			if !filepath.IsAbs(path) && !exists(path) {
				path = filepath.Join(v.root, secretsFolder, path) // the name of a Docker secret
			}
			value, err := keyfile.ReadSecret(path)
			if err != nil {
				v.err = cmp.Or(v.err, refuse("%s_FILE: %s", name, protocol.AsError(err).Detail))
			}
			return value
		}
		if value := v.unused[name]; value != "" {
			delete(v.unused, name)
			return value
		}
	}
	return ""
}

// takeAddress returns a listen address from the first of these that is set: the flag, MinIO's variable name, or
// Bitnami's variable portName, which holds only a port.
func (v *variables) takeAddress(flag, name, portName string) string {
	if flag != "" {
		return flag
	}
	if address := v.take(name); address != "" {
		return address
	}
	if port := v.take(portName); port != "" {
		return ":" + port
	}
	return ""
}

func (v *variables) takeSwitch(name string, byDefault bool) bool {
	switch value := v.take(name); {
	case minioimport.IsOff(value):
		return false
	case isOn(value):
		return true
	case value != "":
		v.err = cmp.Or(v.err, refuse("%s must be on or off, not %s", name, protocol.Quote(value)))
	}
	return byDefault
}

func isOn(value string) bool {
	return slices.Contains([]string{"on", "true", "yes", "1", "enabled"}, strings.ToLower(value))
}

// unsupported gives advice on MinIO variables that Ashlar does not apply, by a pattern for the name after MINIO_.
// protects marks those that cannot be ignored without making the store less safe than its operator believes.
var unsupported = []struct {
	pattern  string
	protects bool
	advice   string
}{
	{`KMS_SECRET_KEY$`, false, "MINIO_KMS_SECRET_KEY_FILE takes precedence"},
	{`KMS_|SSE_`, true, "encrypt the disks with MINIO_KMS_SECRET_KEY or ASHLAR_SERVER_ROOT_KEY_COMMAND"},
	{`POLICY_(PLUGIN|OPA)_|IAM_OPA_`, true, "write the rules as policies, with `ashlar policy`"},
	{`AUDIT_(.*ENABLE|LOGGER_HTTP_ENDPOINT)`, true, "collect the file in ASHLAR_SERVER_ACCESS_LOG, and the output of `ashlar audit`"},
	{`WORM`, true, "create buckets with object lock"},
	{`CERT_PASSWD`, true, "provide private.key without a password"},
	{`IDENTITY_`, false, "`ashlar provider` sets up single sign-on with OIDC"},
	{`NOTIFY_WEBHOOK_QUEUE_`, false, "events wait in their bucket's change feed, and those that are still in MinIO's queue are not sent"},
	{`NOTIFY_WEBHOOK_CLIENT_`, false, "it shows webhooks no client certificate, so let the receiver check a token in MINIO_NOTIFY_WEBHOOK_AUTH_TOKEN"},
	{`NOTIFY_WEBHOOK_`, false, "a webhook needs both ENABLE=on and an ENDPOINT; `ashlar webhook rm NAME` removes one that was registered earlier"},
	{`NOTIFY_`, false, "it sends events only to webhooks"},
	{`PROMETHEUS_`, false, "Ashlar has its own metrics, at the address in ASHLAR_SERVER_METRICS_LISTEN"},
	{`COMPRESS`, false, "Ashlar compresses by default"},
	{`OPTS$`, false, "its flags count only if the command line expands it"},
}

// reportUnused warns of, or refuses, the MINIO_* variables that were not translated. It omits their values, which may
// be secret.
func (s *Start) reportUnused(v *variables) error {
	// The move must see this variable, or it would activate root's service accounts. It asks for consent itself.
	isMove := s.move.HasMinIOData || movein.HasFreed(s.Disks)
	if !v.takeSwitch("MINIO_API_ROOT_ACCESS", true) && !isMove {
		return refuse("MINIO_API_ROOT_ACCESS=off cannot be honored, because this mode always has a root user; unset it, or use `ashlar server`")
	}
	for _, u := range unsupported {
		var names []string
		pattern := regexp.MustCompile("^" + variablePrefix + "(" + u.pattern + ")")
		for _, name := range slices.Sorted(maps.Keys(v.unused)) {
			if pattern.MatchString(name) && !minioimport.IsOff(v.unused[name]) {
				names = append(names, name)
				delete(v.unused, name)
			}
		}
		if list := strings.Join(names, ", "); list != "" && u.protects {
			return refuse("Ashlar cannot give the protection that is requested by %s; unset that, and %s", list, u.advice)
		} else if list != "" {
			s.warn("Ashlar ignores %s; %s", list, u.advice)
		}
	}
	if len(v.unused) > 0 {
		s.warn("Ashlar ignores these variables, which are unsupported or overridden: %s", strings.Join(slices.Sorted(maps.Keys(v.unused)), ", "))
	}
	return v.err
}

func splitList(value string) []string {
	return strings.FieldsFunc(value, func(r rune) bool { return strings.ContainsRune(",; \t\n", r) })
}
