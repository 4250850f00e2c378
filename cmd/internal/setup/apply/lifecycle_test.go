package apply

import (
	"strings"
	"testing"
)

func TestReadLifecycle(t *testing.T) {
	const want = "id=logs prefix=010 tags=a:1,b:2 larger-than=1024 expire-after=30d; id=rule-2 enabled=false expire-on=2030-01-31 keep-noncurrent=3"
	const filter = `{"And": {"Prefix": "010", "Tags": [{"Key": "b", "Value": "2"}, {"Key": "a", "Value": "1"}], "ObjectSizeGreaterThan": 1024}}`
	for _, text := range []string{
		"- id: logs\n  prefix: 010\n  tags: {a: 1, b: 2}\n  larger-than: 1KiB\n  expire-after: 30d\n- enabled: no\n  expire-on: 2030-01-31\n  keep-noncurrent: 3\n",
		"{\n\t" + `"Rules": [{"ID": "logs", "Status": "Enabled", "Filter": ` + filter + `, "Expiration": {"Days": 30}},
			{"Status": "Disabled", "Expiration": {"Date": "2030-01-31T00:00:00Z"}, "NoncurrentVersionExpiration": {"NewerNoncurrentVersions": 3}}]}`,
		"Rules:\n- {ID: logs, Status: Enabled, Expiration: {Days: 30}, Filter: " + strings.ReplaceAll(filter, `"`, "") + "}\n" +
			"- {Status: Disabled, Expiration: {Date: 2030-01-31}, NoncurrentVersionExpiration: {NewerNoncurrentVersions: 3}}\n",
	} {
		rules, err := ReadLifecycle("file", strings.NewReader(text))
		if got := showLifecycle(rules.Named()); got != want || err != nil {
			t.Errorf("%s\nwas read as %s, %v", text, got, err)
		}
	}
	const rule = `{"Rules": [{"Status": "Enabled", "Expiration": {"Days": 1}, `
	for text, problem := range map[string]string{
		"":                                     "the file has no rules",
		"- prefx: a\n  expire-after: 1d":       "line 1: lifecycle: unknown field \"prefx\"; did you mean prefix?",
		"- prefix:\n  expire-after: 1d":        "line 1: prefix: the value is missing",
		"- tags: {}\n  expire-after: 1d":       "line 1: tags: the value is missing",
		"- expire-after: 36h":                  "line 1: expire-after: expected whole days",
		"- expire-after: 1d\n- prefix: a":      "line 2: lifecycle: lifecycle rule 2: the rule has no action",
		"- id: x\n  keep-noncurrent: 101":      `line 2: keep-noncurrent: lifecycle rule 1 ("x"): expected 1 to 100`,
		"Rules:\n- Prefix:\n  Status: Enabled": "line 2: Prefix: the value is missing",
		rule + `"Filter": {"prefix": "a"}}]}`:  `lifecycle rule 1, Filter: unknown field "prefix"`,
		rule + `"Filter": {"Prefix": null}}]}`: "Prefix is null",
		rule + `"Filter": {"Prefix": []}}]}`:   "Prefix is a list",
		rule + `"Transitions": [{}]}]}`:        "Transition: Ashlar has no storage classes",
		rule + `"ID": "#//"` + "\n// a\n}]}":   "line 2: JSON has no comments",
		"/* a */" + rule + `"ID": "a"}]}`:      "line 1: JSON has no comments",
		rule + "\n}]}":                         "this is not the JSON of lifecycle rules",
	} {
		if _, err := ReadLifecycle("file", strings.NewReader(text)); err == nil || !strings.Contains(err.Error(), problem) {
			t.Errorf("%s: %v; want %s", text, err, problem)
		}
	}
}

func TestApplyLifecycle(t *testing.T) {
	w := startWorld(t)
	const head = "buckets:\n  logs:\n    lifecycle:"
	s := w.parse(head + "\n    - expire-after: 30d\n")
	_, err := s.Apply(w.Context(), w.c)
	w.check(err)
	if rules, err := w.c.Lifecycle(w.Context(), "logs"); err != nil || showLifecycle(rules) != "id=rule-1 expire-after=30d" || w.plan(s) != "" {
		t.Fatalf("the bucket has %+v, %v; still to do: %s", rules, err, w.plan(s))
	}
	_, err = w.c.Put(w.Context(), "logs", "a", strings.NewReader("a"))
	w.check(err)
	w.refused(head+"\n    - expire-on: 2001-01-01\n", "ashlar lifecycle set logs FILE")
	_, err = w.parse(head+" []\n").Apply(w.Context(), w.c)
	w.check(err)
	if rules, err := w.c.Lifecycle(w.Context(), "logs"); err != nil || len(rules.Rules) > 0 {
		t.Errorf("the bucket still has %+v, %v", rules, err)
	}
}
