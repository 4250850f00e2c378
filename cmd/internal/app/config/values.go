package config

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

// ParseAsWritten lets all flags below root accept values as people write them: times in
// days to years (1d, 1y), decimal numbers with leading zeros, words in any letter case,
// lists with spaces and line breaks, and "~/" for the home folder. env looks up environment variables.
func ParseAsWritten(root *cobra.Command, env func(string) (string, bool)) {
	adapt := func(f *pflag.Flag) {
		switch kind, _ := pflag.UnquoteUsage(f); {
		case f.Value.Type() == "duration":
			f.Value = &timeValue{Value: f.Value, negative: f.Hidden}
			if f.DefValue == "0s" {
				f.DefValue = ""
			}
		case isWholeNumber(f.Value.Type()):
			if _, many := f.Value.(pflag.SliceValue); !many {
				f.Value = &numberValue{f.Value}
			}
		case kind == "address" && strings.HasSuffix(f.Name, "-listen"):
			f.Value = &checkedValue{f.Value, checkListenAddress}
		case kind == "address" && f.Name == "listen":
			f.Value = &checkedValue{f.Value, refuseBarePort}
		case checks[kind] != nil && f.Value.Type() == "string":
			f.Value = &checkedValue{f.Value, checks[kind]}
		case slices.Contains(wordKinds, kind) && f.Value.Type() == "string":
			f.Value = &wordValue{f.Value}
		case kind == "file" || kind == "folder":
			if many, ok := f.Value.(manyValue); ok {
				f.Value = &pathsValue{many, env}
				if f.DefValue == "[]" {
					f.DefValue = ""
				}
				return
			}
			f.Value = &pathValue{f.Value, env}
		case f.Value.Type() == "stringSlice":
			f.Value = &listValue{f.Value.(manyValue), slices.Contains(spacelessKinds, kind)}
			if f.DefValue == "[]" {
				f.DefValue = ""
			}
		}
	}
	var visit func(c *cobra.Command)
	visit = func(c *cobra.Command) {
		c.PersistentFlags().VisitAll(adapt)
		c.LocalNonPersistentFlags().VisitAll(adapt)
		for _, sub := range c.Commands() {
			visit(sub)
		}
	}
	visit(root)
}

// ExplainBadValue explains why f refused a value; err is the error of its parser.
func ExplainBadValue(f *pflag.Flag, value string, err error) error {
	kind := f.Value.Type()
	switch {
	case kind == "bool":
		return fmt.Errorf("want true or false, not %s", protocol.Quote(value))
	case !isWholeNumber(kind):
		return err
	case kind == "uint32":
		return fmt.Errorf("want a whole number from 0 to %d, not %s", uint32(math.MaxUint32), protocol.Quote(value))
	}
	return fmt.Errorf("want a whole number of 0 or more, not %s", protocol.Quote(value))
}

func isWholeNumber(kind string) bool { return strings.HasPrefix(strings.TrimPrefix(kind, "u"), "int") }

type timeValue struct {
	pflag.Value
	// negative: the flag accepts negative times. Only tests need them.
	negative bool
	typed    string
}

func (v *timeValue) Set(input string) error {
	d, err := text.ParseDuration(input)
	switch {
	case err != nil:
		return err
	case d < 0 && !v.negative:
		return errors.New("a duration must not be negative")
	}
	v.typed = input
	return v.Value.Set(d.String())
}

// dropKind strips the error kind prefix from err's text, because the flag error that wraps it adds its own.
func dropKind(err error) error {
	if e, ok := errors.AsType[*protocol.Error](err); ok {
		return errors.New(e.Detail)
	}
	return err
}

func (v *timeValue) String() string {
	if d, err := time.ParseDuration(v.Value.String()); err == nil {
		return text.Duration(d)
	}
	return v.Value.String()
}

// wordKinds are the placeholders in usage texts that denote enumerations.
var wordKinds = []string{"format", "role", "kind", "class"}

type wordValue struct{ pflag.Value }

func (v *wordValue) Set(text string) error { return v.Value.Set(strings.ToLower(text)) }

type numberValue struct{ pflag.Value }

// Set reads 07400 as 7400, because neither YAML nor people mean an octal number. Flags
// have no negative numbers.
func (v *numberValue) Set(text string) error {
	sign := text[:len(text)-len(strings.TrimLeft(text, "+-"))]
	if digits := text[len(sign):]; digits != "" && strings.Trim(digits, "0123456789") == "" {
		text = sign + strings.TrimLeft(digits[:len(digits)-1], "0") + digits[len(digits)-1:]
	}
	if _, err := strconv.ParseInt(text, 0, 64); err == nil && strings.HasPrefix(text, "-") && strings.Trim(text, "-0") != "" {
		return strconv.ErrRange
	}
	return v.Value.Set(text)
}

// checks validate values early that a command would parse only later, so that the error names the flag. The keys are
// the value placeholders in usage texts.
var checks = map[string]func(input string) error{
	"size":    func(input string) error { _, err := text.ParseSize(input); return err },
	"version": func(input string) error { _, err := protocol.ParseVersion(input); return err },
}

func refuseBarePort(input string) error {
	if strings.Trim(input, "0123456789") == "" {
		return fmt.Errorf("%s is only a port; write 127.0.0.1:%[1]s for this machine alone, or :%[1]s for all its addresses", input)
	}
	return nil
}

func checkListenAddress(input string) error {
	_, port, err := net.SplitHostPort(input)
	if err == nil {
		_, err = net.LookupPort("tcp", port)
	}
	if err != nil {
		return cmp.Or(refuseBarePort(input), fmt.Errorf("%w; write it like 127.0.0.1:9000", err))
	}
	return nil
}

type checkedValue struct {
	pflag.Value
	check func(input string) error
}

func (v *checkedValue) Set(text string) error {
	if text != "" {
		if err := v.check(text); err != nil {
			return dropKind(err)
		}
	}
	return v.Value.Set(text)
}

type pathValue struct {
	pflag.Value
	env func(string) (string, bool)
}

func (v *pathValue) Set(text string) error {
	path, err := expandHome(text, v.env)
	if err != nil {
		return err
	}
	return v.Value.Set(path)
}

// manyValue is a flag that may be repeated.
type manyValue interface {
	pflag.Value
	pflag.SliceValue
}

type pathsValue struct {
	manyValue
	env func(string) (string, bool)
}

func (v *pathsValue) Set(text string) error {
	path, err := expandHome(text, v.env)
	if err != nil {
		return err
	}
	return v.manyValue.Set(path)
}

func (v *pathsValue) Replace(values []string) error {
	paths := make([]string, 0, len(values))
	for _, text := range values {
		path, err := expandHome(text, v.env)
		if err != nil {
			return err
		}
		paths = append(paths, path)
	}
	return v.manyValue.Replace(paths)
}

// expandHome replaces a leading "~" by the home folder, as a shell would.
func expandHome(path string, env func(string) (string, bool)) (string, error) {
	rest, ok := strings.CutPrefix(path, "~")
	if !ok || rest != "" && !os.IsPathSeparator(rest[0]) {
		return path, nil
	}
	variable := "HOME"
	if runtime.GOOS == "windows" {
		variable = "USERPROFILE"
	}
	dir, _ := env(variable)
	if dir == "" {
		return "", fmt.Errorf("%s: %s is not set; write the whole path", path, variable)
	}
	return filepath.Join(dir, rest), nil
}
