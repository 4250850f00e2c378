//go:build scenarios

package dist_test

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/ashlar/ashlar/integration/wait"
)

const (
	// mostRefusals bounds how often the operator follows a refusal of one line.
	mostRefusals = 4
	// exitUnavailable is the exit code of a command that has not reached the cluster.
	exitUnavailable = 5
)

// line is one command of a page, on one line.
type line struct {
	prompt, command string
	// refusal is the kind of error that the page shows for it, such as "ashlar: invalid-argument:".
	refusal string
}

var (
	continuation = regexp.MustCompile(`\s*\\\n\s*`)
	shownRefusal = regexp.MustCompile(`(?m)^ashlar: [a-z-]+:`)
	serverStart  = regexp.MustCompile(`^ashlar (?:service )?(server|metaserver|blockserver|s3)\b`)
	flagAndValue = regexp.MustCompile(` --([a-z-]+)(?: ([^-\s]\S*))?`)
	// capitals finds the placeholders of pages and advice.
	capitals    = regexp.MustCompile(`\b[A-Z]{2,}(-[A-Z]+)*\b`)
	joinToken   = regexp.MustCompile(`ashlar-join\.[\w.-]+`)
	recoveryKey = regexp.MustCompile(`(?m)^ *((?:[0-9A-Z]{5}-){5}[0-9A-Z]{5})$`)
	accessKey   = regexp.MustCompile(`id +(\S+)\nsecret +(\S+)`)
)

func (l line) String() string { return l.prompt + " " + l.command }

func (l line) host() string { return l.prompt[:len(l.prompt)-1] }

func (l line) callsAshlar() bool { return strings.HasPrefix(l.command, "ashlar ") }

func (l line) setsUpService() bool { return strings.HasPrefix(l.command, "ashlar service ") }

// startedRole returns the role of the server that the line starts, or "".
func (l line) startedRole() string {
	if found := serverStart.FindStringSubmatch(l.command); found != nil {
		return found[1]
	}
	return ""
}

// operator types the lines of the manual, and gets each of them wrong first.
type operator struct {
	*site
	seed        uint64
	isEncrypted bool
	chapter     string
	// isCareful is set while she makes no slips.
	isCareful bool
	// words has the values of placeholders, such as TOKEN.
	words       map[string]string
	recoveryKey string
	// objects counts the objects that she has tried to write.
	objects int
	// lastEntry keeps a line that she repeats while she waits from filling the log.
	lastEntry string
	// drawn counts the slips by their kind.
	drawn map[string]int
}

// read returns the lines below a heading. A block without prompts is for the operator's machine.
func (o *operator) read(page, heading string) (lines []line) {
	o.t.Helper()
	for _, block := range readBlocks(o.t, page, heading) {
		if strings.HasPrefix(block, "ashlar ") {
			block = regexp.MustCompile(`(?m)^ashlar `).ReplaceAllString(block, "you$$ ashlar ")
		}
		shown := prompted.Split(block, -1)[1:]
		for i, found := range prompted.FindAllStringSubmatch(block, -1) {
			if found[2] != "echo $?" {
				lines = append(lines, line{found[1], continuation.ReplaceAllString(found[2], " "), shownRefusal.FindString(shown[i])})
			}
		}
	}
	return lines
}

// follow types the lines below headings of a page.
func (o *operator) follow(page string, headings ...string) {
	o.t.Helper()
	for _, heading := range headings {
		o.typeLines(o.read(page, heading)...)
	}
}

// rewrite fits the example of a page to the case at hand. pairs are old and new texts.
func rewrite(lines []line, pairs ...string) []line {
	replacer, lines := strings.NewReplacer(pairs...), slices.Clone(lines)
	for i, l := range lines {
		lines[i].prompt, lines[i].command = replacer.Replace(l.prompt), replacer.Replace(l.command)
	}
	return lines
}

func (o *operator) typeLines(lines ...line) {
	o.t.Helper()
	for _, right := range lines {
		right = o.addRootKey(right)
		kind, wrong := o.drawSlip(right)
		o.drawn[kind]++
		switch kind {
		case noSlip:
			o.insist(right)
		case twice:
			o.insist(right)
			o.repeat(right)
		default:
			if o.slip(kind, wrong, right) {
				right = o.allowForSlip(kind, wrong, right)
			}
			o.insist(right)
		}
	}
}

// slip types a wrong line. If it is refused, the machine's services must be as before. If it starts a server, the
// cluster gets an object, which must outlive the correction.
func (o *operator) slip(kind string, wrong, right line) (hasWorked bool) {
	o.t.Helper()
	if strings.Contains(wrong.command, "FOREIGN-TOKEN") {
		o.words["FOREIGN-TOKEN"] = o.foundForeignCluster(wrong.tokenRole())
	}
	if wrong.startedRole() == "" {
		return o.enter("wrong "+kind, wrong).code == 0
	}
	h := o.hostOf(wrong)
	settings, running := h.readSettings(), h.listRunning()
	got := o.enter("wrong "+kind, wrong)
	switch {
	case got.code == 0:
		// If the right line keeps the new cluster, it need not print its tokens again.
		if !strings.Contains(right.command, "--join") {
			maps.Copy(o.words, findTokens(got.text))
		}
		_ = o.write()
	case !wrong.setsUpService():
	case got.code == exitUnavailable && strings.Contains(settings, "ashlar-"+wrong.startedRole()+".service"):
		// This is no refusal. An enabled service that waits for its cluster keeps the new settings, and says so.
	case h.readSettings() != settings:
		o.t.Errorf("%s is refused, but has changed\n%s\ninto\n%s", wrong, settings, h.readSettings())
	case running != "" && !h.isLockedOut && h.listRunning() != running:
		o.t.Errorf("%s is refused, and now %q runs instead of %q", wrong, h.listRunning(), running)
	}
	return got.code == 0
}

// allowForSlip deals with what a valid wrong line has done, if the right line cannot correct that. It returns the right
// line with the outcome that it must have now.
func (o *operator) allowForSlip(kind string, wrong, right line) line {
	o.t.Helper()
	words, isSameMachine := strings.Fields(wrong.command), wrong.prompt == right.prompt
	switch {
	case strings.HasPrefix(wrong.command, "ashlar login ") && !isSameMachine:
		// This login would go stale when the CA is replaced.
		o.enter("", line{prompt: wrong.prompt, command: "ashlar logout"})
	case strings.HasPrefix(wrong.command, "ashlar rebuild ") && isSameMachine:
		// The right line must not overwrite the file, and the later lines need its name.
		o.insist(line{prompt: right.prompt, command: right.command, refusal: "ashlar: invalid-argument:"})
		o.insist(line{prompt: right.prompt, command: "rm " + words[2]})
	case strings.HasPrefix(wrong.command, "ashlar member remove ") && kind == "port":
		// Each of its ports names a metaserver, so the right one is gone already.
		right.refusal = "ashlar: not-found:"
	case strings.HasPrefix(wrong.command, "ashlar member remove ") && kind == "host":
		// Another metaserver is gone. Doctor brings it back, with a --join of its own choice.
		address, _, _ := strings.Cut(words[3], ":")
		delete(o.findHost(address).flags, "join")
	}
	return right
}

// repeat types a line again that has worked. Only `ashlar service` promises to succeed, and to restart nothing.
func (o *operator) repeat(l line) {
	o.t.Helper()
	if !l.setsUpService() || l.refusal != "" {
		if again := o.enter(twice, l); again.code == 0 {
			o.learn(l, again.text)
		}
		return
	}
	const showStart = "systemctl show --value --property InvocationID ashlar-$1"
	h := o.hostOf(l)
	start := h.must(showStart, l.startedRole())
	if o.enter(twice, l).code != 0 {
		o.t.Errorf("%s cannot be repeated", l)
	} else if h.must(showStart, l.startedRole()) != start {
		o.t.Errorf("%s has restarted the server, although nothing has changed", l)
	}
}

// insist types the right line until it does what the page shows. After a refusal, she does what that prints.
func (o *operator) insist(l line) {
	o.t.Helper()
	refusals := 0
	wait.Until(o.t, l.String(), func() bool {
		for {
			got := o.enter("", l)
			switch {
			case l.refusal == "" && got.code == 0, l.refusal != "" && strings.Contains(got.text, l.refusal):
				o.learn(l, got.text)
				return true
			case onlyLooks.MatchString(l.command), got.code == exitUnavailable && l.startedRole() == "":
				return false
			case refusals == mostRefusals:
				o.t.Fatalf("%s is still refused, although its advice was followed %d times", l, refusals)
			case asksForFormat.MatchString(got.text) && !strings.Contains(l.command, "--format"):
				l.command += " --format"
			case !o.followRefusal(l, got.text):
				o.t.Fatalf("%s is refused, and prints no command that helps", l)
			}
			refusals++
		}
	})
}

func (o *operator) hostOf(l line) *host {
	o.t.Helper()
	h := o.findHost(strings.Replace(l.host(), "app", "you", 1))
	if h == nil {
		o.t.Fatalf("the cluster has no machine for %s", l)
	}
	return h
}

// enter types a line once, and logs it. She answers a question with the recovery key.
func (o *operator) enter(remark string, l line) outcome {
	o.t.Helper()
	command := o.fill(l.command)
	if l.prompt == "app$" {
		command = "XDG_CONFIG_HOME=~/app " + command
	}
	began := time.Now()
	got := o.hostOf(l).run(command, o.recoveryKey)
	if remark != "" {
		remark = "[" + remark + "] "
	}
	entry := fmt.Sprintf("%s%s  (exit code %d)", remark, l, got.code)
	if entry != o.lastEntry {
		o.t.Logf("%s after %.1f s", entry, time.Since(began).Seconds())
		if got.text != "" && (got.code != 0 || remark != "") {
			o.t.Log(got.text)
		}
	}
	o.lastEntry = entry
	if strings.Contains(got.text, "%!") {
		o.t.Errorf("%s has printed a garbled message: %s", l, got.text)
	}
	return got
}

func (o *operator) fill(command string) string {
	return capitals.ReplaceAllStringFunc(command, func(word string) string {
		if value, isKnown := o.words[word]; isKnown {
			return value
		}
		return word
	})
}

// learn notes what a right line has printed for later ones, and what it has asked of a service.
func (o *operator) learn(l line, printed string) {
	if l.startedRole() != "" {
		maps.Copy(o.words, findTokens(printed))
	}
	if strings.Contains(l.command, "ashlar token create") {
		o.words["TOKEN"] = joinToken.FindString(printed)
	}
	if found := recoveryKey.FindStringSubmatch(printed); found != nil {
		o.recoveryKey = found[1]
	}
	if found := accessKey.FindStringSubmatch(printed); found != nil {
		o.words["ID"], o.words["SECRET"] = found[1], found[2]
	}
	if l.setsUpService() && l.refusal == "" {
		// A restore begins a new group, and ends the former --join.
		if strings.Contains(l.command, "--restore-from") {
			delete(o.hostOf(l).flags, "join")
		}
		values := map[string][]string{}
		for _, found := range flagAndValue.FindAllStringSubmatch(l.command, -1) {
			values[found[1]] = append(values[found[1]], found[2])
			o.hostOf(l).flags[found[1]] = strings.Join(values[found[1]], ",")
		}
	}
}

// tokenRoles has the role of the token with which each server joins.
var tokenRoles = map[string]string{"metaserver": "meta", "blockserver": "block", "s3": "gateway", "server": "admin", "": "admin"}

// tokenRole returns the role of the token that a line needs.
func (l line) tokenRole() string {
	if strings.Contains(l.command, "--role client") {
		return "client"
	}
	return tokenRoles[l.startedRole()]
}
