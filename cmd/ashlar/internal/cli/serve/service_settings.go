package serve

import (
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/ashlar/ashlar/cmd/ashlar/internal/config"
	"github.com/ashlar/ashlar/protocol"
)

// serviceSetting is a change to one variable in the environment file of a service.
type serviceSetting struct {
	name, value string
	isRemoved   bool
}

type serviceSettings []serviceSetting

// recoveryFlags are for one start. As settings, they would turn off the repair from peers, and restore an old backup
// whenever the folder is empty.
var recoveryFlags = []string{"restore-from", "restore-generation", "recovery-key-file", "recover-from-survivor"}

// parseServiceFlags checks the flags of a role's command, and returns them as variables.
func parseServiceFlags(role *cobra.Command, args []string) (settings serviceSettings, err error) {
	inherited, flags := role.InheritedFlags(), role.Flags()
	err = flags.ParseAll(args, func(f *pflag.Flag, value string) error {
		switch {
		case f.Hidden || f.Name == "config" || config.IsConfirmation(f) || slices.Contains(recoveryFlags, f.Name):
			return protocol.Errorf(protocol.InvalidArgument, "--%s cannot be a setting of a service; run `ashlar %s` by hand for it", f.Name, role.Name())
		case f.Name == "dir" && role.Name() == "metaserver":
			return protocol.Errorf(protocol.InvalidArgument, "the service keeps its state in /var/lib/ashlar-meta; leave out --dir, and mount a disk there if it has one")
		case strings.ContainsAny(value, "\r\n"):
			return protocol.Errorf(protocol.InvalidArgument, "--%s must not contain a line break", f.Name)
		}
		if err := f.Value.Set(value); err != nil {
			return protocol.Errorf(protocol.InvalidArgument, "--%s: %w", f.Name, config.ExplainBadValue(f, value, err))
		}
		name := config.EnvName(role.Name() + "." + f.Name)
		if inherited.Lookup(f.Name) != nil {
			name = config.EnvName(f.Name)
		}
		_, isList := f.Value.(pflag.SliceValue)
		switch at := settings.find(name); {
		case at < 0:
			settings = append(settings, serviceSetting{name: name, value: value})
		case isList:
			settings[at].value += "," + value
		default:
			settings[at].value = value
		}
		return nil
	})
	switch {
	case err != nil:
		return nil, protocol.Errorf(protocol.InvalidArgument, "%s", protocol.AsError(err).Detail)
	case flags.NArg() > 0:
		return nil, protocol.Errorf(protocol.InvalidArgument, "`ashlar %s` takes only flags, not %s", role.Name(), protocol.Quote(flags.Arg(0)))
	}
	return settings, nil
}

func (s serviceSettings) find(name string) int {
	return slices.IndexFunc(s, func(one serviceSetting) bool { return one.name == name })
}

// get returns the value of a role's flag, or "".
func (s serviceSettings) get(role, flag string) string {
	if at := s.find(config.EnvName(role + "." + flag)); at >= 0 {
		return s[at].value
	}
	return ""
}

// withRemoved makes s delete the variable of a role's flag.
func (s serviceSettings) withRemoved(role, flag string) serviceSettings {
	name := config.EnvName(role + "." + flag)
	s = slices.DeleteFunc(s, func(one serviceSetting) bool { return one.name == name })
	return append(s, serviceSetting{name: name, isRemoved: true})
}

// applyTo returns the text of an environment file after these changes.
func (s serviceSettings) applyTo(file string) string {
	var out strings.Builder
	for line := range strings.Lines(file) {
		name, _, _ := strings.Cut(line, "=")
		if s.find(strings.TrimSpace(name)) < 0 {
			out.WriteString(strings.TrimSuffix(line, "\n") + "\n")
		}
	}
	for _, one := range s {
		if !one.isRemoved {
			out.WriteString(one.name + "=" + quoteSetting(one.value) + "\n")
		}
	}
	return out.String()
}

var (
	plainSetting   = regexp.MustCompile(`^[\w.,:/=@+-]*$`)
	specialInQuote = regexp.MustCompile("[\"\\\\$`]")
)

// quoteSetting writes a value as systemd.exec(5) asks for EnvironmentFile.
func quoteSetting(value string) string {
	if plainSetting.MatchString(value) {
		return value
	}
	return `"` + specialInQuote.ReplaceAllString(value, `\$0`) + `"`
}
