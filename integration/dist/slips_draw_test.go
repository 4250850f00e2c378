//go:build scenarios

package dist_test

import (
	"cmp"
	"hash/crc32"
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
)

// The kinds of slips that the operator treats in a special way.
const (
	noSlip = "none"
	twice  = "twice"
)

// slips has a function for each kind of slip, which returns all the ways to get a line wrong.
var slips = map[string]func(*site, line) []line{
	"folder":  mistypeFolder,
	"host":    mistypeHost,
	"port":    mistypePort,
	"role":    mistakeRole,
	"token":   mistypeToken,
	"cluster": mistakeCluster,
	"flag":    forgetFlag,
	"machine": mistakeMachine,
	twice:     func(_ *site, l line) []line { return []line{l} },
}

// drawSlip returns a wrong version of a line. The draw depends only on the seed, the chapter and the line, so that a
// chapter has the same slips when it runs alone.
func (o *operator) drawSlip(right line) (kind string, wrong line) {
	// Ashlar cannot guard against a wrong rm or mv.
	if !right.callsAshlar() || o.isCareful {
		return noSlip, line{}
	}
	random := rand.New(rand.NewPCG(o.seed, uint64(crc32.ChecksumIEEE([]byte(o.chapter+right.String())))))
	ways := map[string][]line{}
	for kind, list := range slips {
		if some := list(o.site, right); len(some) > 0 && cmp.Or(*onlySlip, kind) == kind {
			ways[kind] = some
		}
	}
	if len(ways) == 0 {
		return noSlip, line{}
	}
	kind = slices.Sorted(maps.Keys(ways))[random.IntN(len(ways))]
	return kind, ways[kind][random.IntN(len(ways[kind]))]
}

// vary returns a line for each match of pattern and each of the replacements, which may refer to its groups.
func (l line) vary(pattern string, replacements ...string) (varied []line) {
	matcher := regexp.MustCompile(pattern)
	for _, at := range matcher.FindAllStringSubmatchIndex(l.command, -1) {
		for _, replacement := range replacements {
			wrong := l
			wrong.command = l.command[:at[0]] + string(matcher.ExpandString(nil, replacement, l.command, at)) + l.command[at[1]:]
			if wrong.command != l.command {
				varied = append(varied, wrong)
			}
		}
	}
	return varied
}

func mistypeFolder(_ *site, l line) []line {
	return slices.Concat(
		l.vary(` (/\S+)\S( |$)`, " $1$2"),
		l.vary(`/disk\d`, "/disk1", "/disk2", "/disk9"),
		l.vary(`/blocks\b`, ""),
		l.vary(`--restore-from \S+`, "${0}x"),
	)
}

func mistypeHost(s *site, l line) []line {
	addresses, names := []string{unusedAddress}, []string{"host9"}
	for _, h := range s.listHosts() {
		addresses, names = append(addresses, h.address), append(names, h.name)
	}
	return slices.Concat(l.vary(`\b10\.0\.\d\.\d+\b`, addresses...), l.vary(`\bhost\d\b`, names...))
}

func mistypePort(_ *site, l line) []line {
	return slices.Concat(
		l.vary(`:74\d\d\b`, "", ":7400", ":7410", ":7420", ":7430", ":7340"),
		l.vary(`(--(?:listen|join) [\w.]+)( |$)`, "$1:7430$2", "$1:8400$2"),
	)
}

func mistakeRole(_ *site, l line) []line {
	return slices.Concat(
		l.vary(`^ashlar service \w+`, "ashlar service metaserver", "ashlar service blockserver", "ashlar service s3"),
		l.vary(`--role \w+`, "--role meta", "--role block", "--role client"),
		l.vary(`--token \S+`, "--token META-TOKEN", "--token BLOCK-TOKEN", "--token GATEWAY-TOKEN"),
	)
}

// mistypeToken loses the end of a token, or takes one of another cluster.
func mistypeToken(_ *site, l line) []line {
	return l.vary(`--token (\S+)`, "--token $$(head -c -7 <<<$1)", "--token FOREIGN-TOKEN")
}

// mistakeCluster takes the line of another cluster, or that of a first machine.
func mistakeCluster(_ *site, l line) []line {
	const joining = `--join \S+ --token \S+`
	wrong := slices.Concat(
		l.vary(joining, "--join "+foreignAddress+":7430 --token FOREIGN-TOKEN"),
		l.vary(`login \S+ (.*)--token \S+`, "login "+foreignAddress+":7430 $1--token FOREIGN-TOKEN"),
	)
	switch l.startedRole() {
	case "metaserver":
		return append(wrong, l.vary(joining, "--bootstrap")...)
	case "server":
		return append(wrong, l.vary(joining, "")...)
	}
	return wrong
}

func forgetFlag(_ *site, l line) []line { return l.vary(` --[a-z-]+( [^-\s]\S*| -( |$))?`, "$2") }

func mistakeMachine(s *site, l line) (wrong []line) {
	for _, h := range s.listHosts() {
		if h.name != l.host() {
			wrong = append(wrong, line{prompt: h.name + "#", command: l.command})
		}
	}
	return wrong
}
