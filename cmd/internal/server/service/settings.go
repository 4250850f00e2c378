package service

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/cmd/internal/app/config"
	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/internal/text/textfile"
	"github.com/ashlar/ashlar/protocol"
)

const (
	// SettingsFolder and disksVariable are those of the units in deploy/systemd.
	SettingsFolder = "/etc/ashlar/"
	disksVariable  = "ASHLAR_DISKS"
)

// oneStartFlags are never stored. As settings, they could begin a second cluster, turn off the repair from peers, or
// restore an old backup whenever the folder is empty.
var oneStartFlags = append([]string{"bootstrap", "token", "old-root-key-file", "lost"}, recoveryFlags...)

var recoveryFlags = []string{"restore-from", "restore-generation", "recovery-key-file", "recover-from-survivor"}

// excludedFlags has the setting that must go when a flag is given.
var excludedFlags = map[string]string{"root-key-file": "root-key-command", "root-key-command": "root-key-file", "restore-from": "join"}

// Line has the arguments of `ashlar service`, with checked values and absolute paths.
type Line struct {
	Role    string
	Flags   []Flag
	Folders []string
}

// Flag is a flag of the role's command. Of several with one name, the last counts.
type Flag struct {
	Name, Value                 string
	IsInherited, IsConfirmation bool
}

// serviceLine is a Line that is divided into the settings to store, and the flags for one start.
type serviceLine struct {
	role     string
	settings serviceSettings
	// once has the values of oneStartFlags by their names. confirmations are flags that only a command line can have.
	once          map[string]string
	confirmations []string
}

// serviceSetting is a change to one variable in the environment file of a service.
type serviceSetting struct {
	name, value string
	isRemoved   bool
}

type serviceSettings []serviceSetting

func newServiceLine(given Line) serviceLine {
	l := serviceLine{role: given.Role, once: map[string]string{}}
	for _, f := range given.Flags {
		l.addFlag(f)
	}
	if len(given.Folders) > 0 {
		l.settings = append(l.settings, serviceSetting{name: disksVariable, value: strings.Join(given.Folders, " ")})
	}
	for flag, other := range excludedFlags {
		if cmp.Or(l.get(flag), l.once[flag]) != "" && l.get(other) == "" {
			l.settings = append(l.settings, serviceSetting{name: l.variable(other), isRemoved: true})
		}
	}
	return l
}

func (l *serviceLine) addFlag(f Flag) {
	name := l.variable(f.Name)
	if f.IsInherited {
		name = config.EnvName(f.Name)
	}
	switch at := l.settings.find(name); {
	case f.IsConfirmation:
		l.confirmations = append(l.confirmations, "--"+f.Name+"="+f.Value)
	case slices.Contains(oneStartFlags, f.Name):
		l.once[f.Name] = f.Value
	case at < 0:
		l.settings = append(l.settings, serviceSetting{name: name, value: f.Value})
	default:
		l.settings[at].value = f.Value
	}
}

func (l serviceLine) variable(flag string) string { return config.EnvName(l.role + "." + flag) }

// get returns the value that the line stores for a flag, or "".
func (l serviceLine) get(flag string) string {
	if at := l.settings.find(l.variable(flag)); at >= 0 {
		return l.settings[at].value
	}
	return ""
}

// adoptOneStartSettings takes the flags for one start from a settings file, unless the line has its own. A server
// that serves has finished its restore or its recovery, whose flags release 0.7 has stored for good.
func (l serviceLine) adoptOneStartSettings(file string, isServing bool) {
	if len(l.once) > 0 {
		return
	}
	stored := parseSettings(file)
	for _, flag := range oneStartFlags {
		if value := stored[l.variable(flag)]; value != "" && (!isServing || !slices.Contains(recoveryFlags, flag)) {
			l.once[flag] = value
		}
	}
}

// withoutOneStart returns changes that also remove all that is no setting of a service.
func (l serviceLine) withoutOneStart(changes serviceSettings) serviceSettings {
	changes = append(slices.Clone(changes), serviceSetting{name: config.EnvName("output"), isRemoved: true})
	for _, flag := range oneStartFlags {
		changes = append(changes, serviceSetting{name: l.variable(flag), isRemoved: true})
	}
	return changes
}

func (l serviceLine) listRootKeySettings() serviceSettings {
	return slices.DeleteFunc(slices.Clone(l.settings), func(one serviceSetting) bool { return !strings.Contains(one.name, "_ROOT_KEY_") })
}

// refuseOverridden refuses settings that would have no effect, because the unit's command line has precedence.
func (l serviceLine) refuseOverridden(u *advice.Unit) error {
	for _, flag := range u.Flags {
		if name := strings.TrimPrefix(flag, "--"); cmp.Or(l.get(name), l.once[name]) != "" {
			return protocol.Errorf(protocol.PreconditionFailed, "ExecStart of %s sets %s; remove it with `systemctl edit %[1]s`", u.Name, flag)
		}
	}
	if l.settings.find(disksVariable) >= 0 && !strings.Contains(u.ExecStart, disksVariable) {
		return protocol.Errorf(protocol.PreconditionFailed, "ExecStart of %s names its own folders; write $%s there with `systemctl edit %[1]s`", u.Name, disksVariable)
	}
	return nil
}

func (s serviceSettings) find(name string) int {
	return slices.IndexFunc(s, func(one serviceSetting) bool { return one.name == name })
}

var exportedSetting = regexp.MustCompile(`(?m)^[ \t]*export[ \t]+`)

// cleanSettings removes what makes systemd ignore a line: a byte order mark, and the shell's word export.
func cleanSettings(file string) string {
	return exportedSetting.ReplaceAllString(textfile.Decode([]byte(file)), "")
}

// applyTo returns the text of an environment file after these changes. A variable keeps its place.
func (s serviceSettings) applyTo(file string) string {
	var out strings.Builder
	isWritten := make([]bool, len(s))
	write := func(at int) {
		if !isWritten[at] && !s[at].isRemoved {
			out.WriteString(s[at].name + "=" + quoteSetting(s[at].value) + "\n")
		}
		isWritten[at] = true
	}
	for line := range strings.Lines(cleanSettings(file)) {
		name, _, _ := strings.Cut(line, "=")
		if at := s.find(strings.TrimSpace(name)); at >= 0 {
			write(at)
		} else {
			out.WriteString(strings.TrimSuffix(line, "\n") + "\n")
		}
	}
	for at := range s {
		write(at)
	}
	return out.String()
}

var (
	plainSetting   = regexp.MustCompile(`^[\w.,:/=@+-]*$`)
	specialInQuote = regexp.MustCompile("[\"\\\\$`]")
	escapedInQuote = regexp.MustCompile(`\\(` + specialInQuote.String() + `)`)
	settingLine    = regexp.MustCompile(`(?m)^[ \t]*(\w+)[ \t]*=[ \t]*(?:"(.*)"|'(.*)'|(.*?))[ \t]*$`)
)

// parseSettings returns the variables of an environment file whose values have one line each.
func parseSettings(file string) map[string]string {
	values := map[string]string{}
	for _, found := range settingLine.FindAllStringSubmatch(cleanSettings(file), -1) {
		values[found[1]] = escapedInQuote.ReplaceAllString(found[2], "$1") + found[3] + found[4]
	}
	return values
}

// quoteSetting writes a value as systemd.exec(5) asks for EnvironmentFile.
func quoteSetting(value string) string {
	if plainSetting.MatchString(value) {
		return value
	}
	return `"` + specialInQuote.ReplaceAllString(value, `\$0`) + `"`
}
