package config

import (
	"fmt"
	"maps"
	"slices"
	"sort"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/ashlar/ashlar/cmd/internal/app/spell"
	"github.com/ashlar/ashlar/protocol"
)

// EnvPrefix is the beginning of all our environment variables.
const EnvPrefix = "ASHLAR_"

// Places holds the sources of flag values other than the command line: the environment and the configuration file.
type Places struct {
	// Env looks a variable up, as os.LookupEnv does.
	Env func(name string) (string, bool)
	// File is the configuration file; empty for none.
	File string
	// Warn is called for values that are ignored; may be nil.
	Warn func(text string)
}

// Setting is one flag and its final value.
type Setting struct {
	Key   string `json:"key"`
	Value string `json:"value"`
	// Source is where the value came from: "flag", "environment NAME", "file PATH:LINE"
	// or "default". After "default", a semicolon and the ignored places may follow.
	Source string `json:"source"`
	// Env is the environment variable for the flag. It is empty if only the command line
	// can set the flag.
	Env string `json:"env"`
}

// EnvName returns the environment variable for key.
func EnvName(key string) string {
	return EnvPrefix + strings.ToUpper(strings.NewReplacer(".", "_", "-", "_").Replace(key))
}

// Apply sets the flags of cmd, inherited ones included, from places. It leaves flags
// alone that the command line has set. It checks the whole file, against the flags of all
// commands.
func Apply(cmd *cobra.Command, places Places) error {
	_, err := applyAll(cmd, places)
	return err
}

// ResolveAll does the same as Apply for every command of cmd's tree. It returns all
// settings, sorted by key. It hides the values that may be secret.
func ResolveAll(cmd *cobra.Command, places Places) ([]Setting, error) {
	var out []Setting
	seen := map[string]bool{}
	err := visitCommands(cmd.Root(), func(c *cobra.Command) error {
		c.InitDefaultHelpFlag()
		settings, err := applyAll(c, places)
		for _, s := range settings {
			if !seen[s.Key] {
				seen[s.Key] = true
				if isSecret(s.Key) && s.Value != "" && s.Value != "[]" {
					s.Value = hidden
				}
				out = append(out, s)
			}
		}
		return err
	})
	sort.Slice(out, func(i, j int) bool { return out[i].Key < out[j].Key })
	return out, err
}

// WarnOfMistyped warns of variables that look like a mistyped setting, such as ASHLAR_ENDPOINT.
// environ lists all variables, as os.Environ does.
func WarnOfMistyped(root *cobra.Command, environ []string, warn func(text string)) {
	// These variables are valid although they match no configuration key. The secrets among them have no flag either,
	// because every user can read a command line.
	names := []string{"config", "server_access_key", "server_secret_key", "server_cluster_secret"}
	harmless := slices.Clone(names)
	for key := range Keys(root) {
		name := strings.ToLower(strings.TrimPrefix(EnvName(key), EnvPrefix))
		names = append(names, name)
		if !GivesUpData(key) {
			harmless = append(harmless, name)
		}
	}
	for _, pair := range environ {
		name, _, _ := strings.Cut(pair, "=")
		word, ours := strings.CutPrefix(name, EnvPrefix)
		word = strings.ToLower(word)
		if !ours || slices.Contains(names, word) {
			continue
		}
		if near := spell.Nearest(word, harmless, nil); near != "" {
			warn(fmt.Sprintf("%s is not a setting; did you mean %s%s?", name, EnvPrefix, strings.ToUpper(near)))
		}
	}
}

func applyAll(cmd *cobra.Command, places Places) ([]Setting, error) {
	file, err := fileEntries(cmd, places.File)
	if err != nil {
		return nil, err
	}
	var out []Setting
	visitFlags(cmd, func(key string, f *pflag.Flag) {
		if err != nil {
			return
		}
		s := Setting{Key: key, Env: EnvName(key), Source: "default"}
		name := s.Env
		if IsConfirmation(f) {
			s.Env = ""
		}
		source, values := "", []string(nil)
		if entry, ok := file[key]; ok {
			source, values = fmt.Sprintf("file %s:%d", places.File, entry.Line), entry.Values
			if len(values) == 1 && strings.HasSuffix(f.Value.Type(), "Slice") {
				values = splitList(f, values[0])
			}
		}
		if env, ok := places.Env(name); ok {
			source, values = "environment "+name, splitList(f, env)
		}
		switch {
		case f.Changed:
			s.Source = "flag"
		case source == "":
		case IsConfirmation(f):
			s.Source += "; " + source + " is ignored"
			if places.Warn != nil && !isDefault(values, f.DefValue) {
				places.Warn(fmt.Sprintf("%s is ignored: --%s is taken from the command line only; type it there each time",
					strings.TrimPrefix(source, "environment "), f.Name))
			}
		default:
			s.Source = source
			if err = setFlag(f, source, values); err == nil {
				recordSource(f, source)
			}
		}
		s.Value = f.Value.String()
		out = append(out, s)
	})
	return out, err
}

// fileEntries reads the file and refuses keys that no flag of the tree has.
func fileEntries(cmd *cobra.Command, path string) (map[string]Entry, error) {
	if path == "" {
		return nil, nil
	}
	entries, err := ReadFile(path)
	if err != nil {
		return nil, err
	}
	known := Keys(cmd.Root())
	byKey := map[string]Entry{}
	for _, e := range entries {
		if known[e.Key] {
			byKey[e.Key] = e
			continue
		}
		if below := firstBelow(known, e.Key); below != "" {
			return nil, protocol.Errorf(protocol.InvalidArgument, "%s:%d: %s is a command and takes no value; write its settings below it, indented, as in %s",
				path, e.Line, e.Key, strings.TrimPrefix(below, e.Key+"."))
		}
		return nil, protocol.Errorf(protocol.InvalidArgument, "%s:%d: unknown key %s; %s`ashlar config view --resolved` lists the known ones",
			path, e.Line, protocol.Quote(e.Key), nearestKey(cmd.Root(), e.Key))
	}
	return byKey, nil
}

// firstBelow returns the first known key below key, or "".
func firstBelow(known map[string]bool, key string) string {
	for _, k := range slices.Sorted(maps.Keys(known)) {
		if strings.HasPrefix(k, key+".") {
			return k
		}
	}
	return ""
}

// nearestKey suggests the key that was probably meant.
func nearestKey(root *cobra.Command, key string) string {
	confirming := map[string]bool{}
	_ = visitCommands(root, func(c *cobra.Command) error {
		visitFlags(c, func(key string, f *pflag.Flag) { confirming[key] = IsConfirmation(f) || GivesUpData(key) })
		return nil
	})
	near := spell.Nearest(key, slices.Sorted(maps.Keys(confirming)), func(key string) bool { return confirming[key] })
	if near == "" {
		// The key may have the right name but the wrong section.
		name := key[strings.LastIndex(key, ".")+1:]
		for _, known := range slices.Sorted(maps.Keys(confirming)) {
			if strings.HasSuffix("."+known, "."+name) && !confirming[known] {
				near = known
				break
			}
		}
	}
	if near == "" || confirming[near] {
		return ""
	}
	return "did you mean " + near + "? "
}

// Keys returns the keys of all flags of root's tree.
func Keys(root *cobra.Command) map[string]bool {
	known := map[string]bool{}
	_ = visitCommands(root, func(c *cobra.Command) error {
		visitFlags(c, func(key string, _ *pflag.Flag) { known[key] = true })
		return nil
	})
	return known
}

func visitCommands(c *cobra.Command, fn func(*cobra.Command) error) error {
	if err := fn(c); err != nil {
		return err
	}
	for _, sub := range c.Commands() {
		if sub.Name() == "help" || sub.Name() == "completion" {
			continue
		}
		if err := visitCommands(sub, fn); err != nil {
			return err
		}
	}
	return nil
}

// visitFlags visits the flags that have configuration keys: all except help, version, config and the hidden ones, which
// are for tests.
func visitFlags(c *cobra.Command, fn func(key string, f *pflag.Flag)) {
	section := strings.ReplaceAll(strings.TrimPrefix(c.CommandPath(), c.Root().Name()), " ", ".")
	section = strings.TrimPrefix(section+".", ".")
	visit := func(prefix string) func(*pflag.Flag) {
		return func(f *pflag.Flag) {
			if f.Name != "help" && f.Name != "version" && f.Name != "config" && !f.Hidden {
				fn(prefix+f.Name, f)
			}
		}
	}
	c.Root().PersistentFlags().VisitAll(visit(""))
	if c != c.Root() {
		c.NonInheritedFlags().VisitAll(visit(section))
	}
}

func splitList(f *pflag.Flag, value string) []string {
	if _, many := f.Value.(pflag.SliceValue); !many {
		return []string{value}
	}
	if value == "" {
		return nil
	}
	return strings.Split(value, ",")
}

// yesAndNo are other words for true and false, which YAML and people use.
var yesAndNo = map[string]string{"yes": "true", "on": "true", "no": "false", "off": "false"}

func setFlag(f *pflag.Flag, source string, values []string) error {
	if f.Value.Type() == "bool" && len(values) == 1 {
		if word := yesAndNo[strings.ToLower(values[0])]; word != "" {
			values = []string{word}
		}
	}
	var err error
	many, ok := f.Value.(pflag.SliceValue)
	switch {
	case ok:
		err = many.Replace(values)
	case len(values) != 1:
		err = fmt.Errorf("want one value, not a list of %d", len(values))
	default:
		err = f.Value.Set(values[0])
	}
	if err != nil {
		return protocol.Errorf(protocol.InvalidArgument, "%s: --%s: %w", source, f.Name, ExplainBadValue(f, strings.Join(values, ","), err))
	}
	return nil
}
