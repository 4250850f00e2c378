//go:build scenarios

package dist_test

import (
	"cmp"
	"encoding/json"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/ashlar/ashlar/internal/health/advice"
)

const advisedPrograms = `(?:ashlar|systemctl|runuser|mv|rm|find|mkdir|install|chown|chmod) `

var (
	// advised finds the commands of a message: in backticks, or on an indented line of their own.
	advised = regexp.MustCompile("(?m)`(" + advisedPrograms + "[^`]+)`|^ +(" + advisedPrograms + ".+)$")
	// asksForFormat finds the only flag that she adds to a line when a refusal says so.
	asksForFormat = regexp.MustCompile(`(with|add) --format`)
	// tokenWord finds the placeholder of the token in a line.
	tokenWord = regexp.MustCompile(`--token (\S+)`)
)

// followRefusal runs the commands that the refusal of a line has printed. It reports whether any has succeeded.
func (o *operator) followRefusal(l line, printed string) (hasHelped bool) {
	o.t.Helper()
	var done []string
	for _, found := range advised.FindAllStringSubmatch(printed, -1) {
		command := cmp.Or(found[1], found[2])
		if slices.Contains(done, command) {
			continue
		}
		done = append(done, command)
		switch {
		case command == "ashlar doctor":
			wrong := o.askDoctor(o.hostOf(l))
			hasHelped = len(wrong) > 0 && o.followFinding(wrong[0], 0) || hasHelped
		case strings.HasPrefix(command, "ashlar token create"):
			hasHelped = o.renewToken(l) || hasHelped
		default:
			hasHelped = o.obey(o.hostOf(l), command) || hasHelped
		}
	}
	return hasHelped
}

// renewToken gives a line a new token. Before she has logged in, she makes it on the machine of a metaserver.
func (o *operator) renewToken(l line) bool {
	o.t.Helper()
	word, create := tokenWord.FindStringSubmatch(l.command), "ashlar token create --uses 3 --role "+l.tokenRole()
	if word == nil {
		return false
	}
	first := o.listHosts("metaserver", "server")[0]
	createThere := create
	if first.role == "metaserver" {
		login := o.addRootKey(line{command: "ashlar login " + first.address + ":7430 --dir " + metaDisk + "/data"})
		createThere = login.command + " && " + create + " && ashlar logout"
	}
	if !o.obey(o.you, create) && !o.obey(first, createThere) {
		return false
	}
	o.words[word[1]] = o.words["TOKEN"]
	return true
}

// obey runs a printed command as root, and reports whether it has succeeded.
func (o *operator) obey(h *host, command string) bool {
	o.t.Helper()
	l := line{prompt: h.name + "#", command: command}
	got := o.enter("as printed", l)
	if got.code == 0 && strings.Contains(command, "ashlar token create") {
		o.words["TOKEN"] = joinToken.FindString(got.text)
	}
	return got.code == 0
}

// finding is a part of what `ashlar doctor -o json` prints.
type finding struct {
	Code, Subject, What string
	Wrong               bool
	Steps               []advice.Step

	// at is the machine that has printed it.
	at *host
}

func (f finding) String() string {
	return "doctor on " + f.at.name + ": " + f.What + " -> " + advice.Line(f.Steps...)
}

// askDoctor returns what is wrong on a machine.
func (o *operator) askDoctor(h *host) (wrong []finding) {
	var report struct{ Findings []finding }
	text, err := h.try("ashlar doctor --output json")
	_ = json.Unmarshal([]byte(text), &report) // without a report, err says what is wrong
	for _, f := range report.Findings {
		if f.Wrong {
			f.at = h
			wrong = append(wrong, f)
		}
	}
	if err != nil && len(wrong) == 0 {
		return []finding{{What: err.Error(), at: h}}
	}
	return wrong
}

// askDoctors asks on all machines at once, because doctor mostly waits.
func (o *operator) askDoctors() []finding {
	hosts := append(o.listHosts(), o.you)
	found := make([][]finding, len(hosts))
	var asking sync.WaitGroup
	for i, h := range hosts {
		asking.Go(func() { found[i] = o.askDoctor(h) })
	}
	asking.Wait()
	return slices.Concat(found...)
}

// followFinding runs the commands of one alternative of a finding, and reports whether any has succeeded. Each attempt
// takes the next alternative. No slip justifies a step that can lose data.
func (o *operator) followFinding(f finding, attempt int) (hasHelped bool) {
	o.t.Helper()
	var alternatives [][]advice.Step
	for i, step := range f.Steps {
		if i == 0 || step.Otherwise {
			alternatives = append(alternatives, nil)
		}
		if step.Command != "" && step.Action != advice.ActionRead && !step.LosesData {
			alternatives[len(alternatives)-1] = append(alternatives[len(alternatives)-1], step)
		}
	}
	alternatives = slices.DeleteFunc(alternatives, func(steps []advice.Step) bool { return len(steps) == 0 })
	if len(alternatives) == 0 {
		return false
	}
	o.t.Log(f)
	for _, step := range alternatives[attempt%len(alternatives)] {
		h := o.findHost(cmp.Or(step.Host, f.at.name))
		if h == nil {
			break
		}
		isToken := strings.HasPrefix(step.Command, "ashlar token create")
		hasHelped = o.obey(h, step.Command) || isToken && o.obey(o.you, step.Command) || hasHelped
	}
	return hasHelped
}
