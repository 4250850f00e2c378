package spell

import "testing"

var node = []string{"cancel-drain", "drain", "list", "maintenance", "may-stop", "remove", "settings", "show"}

func TestNearest(t *testing.T) {
	top := []string{"audit", "bucket", "cp", "get", "ls", "put", "rm", "stat", "status", "trash", "undelete"}
	for _, c := range []struct {
		typed string
		words []string
		want  string
	}{
		{"bakcup", []string{"backup", "start-generation"}, "backup"},
		{"puase", []string{"pause", "plan", "resume", "run"}, "pause"},
		{"rm", node, "remove"},
		{"remvoe", node, "remove"},
		{"ls", node, "list"},
		{"lst", node, "list"},
		{"may", node, "may-stop"},
		{"LIST", node, "list"},
		{"statsu", top, "status"},
		{"delete", top, "rm"},
		{"copy", top, "cp"},
		// These are one letter away from rm, but do not mean a removal.
		{"r", top, ""},
		{"rn", top, ""},
		{"lm", top, "ls"},
		{"start", []string{"backup", "start-generation"}, ""},
		{"resume", node, ""},
		{"removed", node, "remove"},
		{"frobnicate", top, ""},
		{"mb", []string{"cp", "mv", "rm"}, ""},
		{"rename", []string{"cp", "mv", "rm"}, "mv"},
		{"invoke", []string{"create", "list", "revoke"}, ""},
		{"train", node, "drain"},
		{"", top, ""},
	} {
		if got := Nearest(c.typed, c.words, nil); got != c.want {
			t.Errorf("%q: got %q, want %q", c.typed, got, c.want)
		}
	}
	careful := func(word string) bool { return word == "yes" || word == "accept-loss" }
	for typed, want := range map[string]string{"yet": "", "accept-los": "accept-loss", "accept": "", "every": "every"} {
		if got := Nearest(typed, []string{"yes", "accept-loss", "every"}, careful); got != want {
			t.Errorf("%q: got %q, want %q", typed, got, want)
		}
	}
}
