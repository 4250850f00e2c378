// Package spell suggests the right word for a mistyped command, flag or configuration key.
//
// Invariant. It suggests a destructive word only to somebody who clearly meant one: a
// mistyped `show` must not lead to `remove`, nor `mb` to `mv`.
package spell

import (
	"slices"
	"strings"
)

// destructive are words for commands that remove something or cannot be undone. A new
// command with such a name is covered too.
var destructive = []string{
	"cancel", "delete", "drain", "drop", "empty", "evict", "forget", "format", "mv", "purge", "remove", "replace-authority", "reset", "revoke", "rm",
	"start-generation", "wipe",
}

// isDestructive reports whether a command, a flag or the last part of a configuration key names a destructive action.
func isDestructive(word string) bool {
	return slices.Contains(destructive, word[strings.LastIndex(word, ".")+1:])
}

// synonyms are the words that other programs use for the same thing. The first one that
// exists here is taken.
var synonyms = map[string][]string{
	"ls": {"list"}, "list": {"ls"}, "dir": {"ls", "list"},
	"rm": removals, "del": removals, "delete": removals, "remove": removals, "unlink": {"rm"},
	"add": {"create", "put"}, "new": {"create"}, "make": {"create"}, "edit": {"set"}, "update": {"set"},
	"move": {"mv"}, "moveto": {"mv"}, "rename": {"mv"},
	"copy": {"cp"}, "copyto": {"cp"}, "upload": {"put"}, "download": {"get"}, "cat": {"get"},
	"info": {"show", "stat", "status"}, "describe": {"show", "stat", "status"}, "get": {"show"}, "view": {"show"}, "show": {"view", "stat"},
	"stop": {"pause"}, "start": {"resume"}, "continue": {"resume"}, "unpause": {"resume"},
	"save": {"backup"}, "dump": {"backup"}, "restore": {"undelete"}, "health": {"status"},

	// Flags and settings.
	"for": lifetimes, "valid": lifetimes, "ttl": lifetimes,
	"expire": lifetimes, "expires": lifetimes, "expires-in": lifetimes, "expiry": lifetimes,
	"port": listeners, "address": listeners, "addr": listeners, "bind": listeners, "host": {"listen"},
	"server_port": {"server_s3_listen"}, "server_address": {"server_s3_listen"}, "server_host": {"server_listen"},
	"server.port": {"server.s3-listen"}, "server.address": {"server.s3-listen"}, "server.host": {"server.listen"},
	"console-address": {"console-listen"}, "certs-dir": {"https-cert"},
	"transfers": {"parallel"}, "limit-upload": {"bwlimit"}, "limit-download": {"bwlimit"}, "rewind": {"at"},
	"with-lock": {"lock"}, "with-versioning": {"versioning"}, "metadata": {"meta"}, "attr": {"meta"},
	"min-age": {"older-than"}, "max-age": {"newer-than"}, "min-size": {"larger"}, "max-size": {"smaller"},
}

var (
	removals  = []string{"rm", "remove", "delete", "revoke"}
	lifetimes = []string{"for", "expires", "valid"}
	listeners = []string{"s3-listen", "listen", "base-port"}
)

// Nearest returns the word of words that typed was most likely meant to be, or "". A
// destructive word is returned only if typed is clearly meant to be destructive. careful
// may be nil; it reports further words that count as destructive.
func Nearest(typed string, words []string, careful func(word string) bool) string {
	typed = strings.ToLower(typed)
	for _, same := range append([]string{typed}, synonyms[typed]...) {
		if slices.Contains(words, same) {
			return same
		}
	}
	best, least := "", allowedSlips(typed)+1
	for _, word := range words {
		d := distance(typed, word)
		if strings.HasPrefix(word, typed) && len(typed) > 2 {
			d = min(d, 1)
		}
		if (isDestructive(word) || careful != nil && careful(word)) && !isUnmistakable(typed, word) {
			continue
		}
		if d < least || d == least && best != "" && word < best {
			best, least = word, d
		}
	}
	return best
}

// allowedSlips returns how many typing errors typed may contain.
func allowedSlips(typed string) int {
	const short, long = 4, 8
	switch {
	case len(typed) < short:
		return 1
	case len(typed) < long:
		return 2
	}
	return 3
}

// isUnmistakable reports whether typed is so close to a long word that it can hardly mean
// another one.
func isUnmistakable(typed, word string) bool {
	const unmistakable = 5
	return len(word) >= unmistakable && distance(typed, word) <= 1
}

// distance returns how many letters must be added, left out, changed, or swapped with the
// next one, to turn a into b.
func distance(a, b string) int {
	x, y := []rune(a), []rune(b)
	const longest = 100
	if len(x) > longest || len(y) > longest {
		return longest
	}
	before, last := make([]int, len(y)+1), make([]int, len(y)+1)
	for j := range last {
		last[j] = j
	}
	for i := 1; i <= len(x); i++ {
		row := make([]int, len(y)+1)
		row[0] = i
		for j := 1; j <= len(y); j++ {
			cost := 1
			if x[i-1] == y[j-1] {
				cost = 0
			}
			row[j] = min(last[j]+1, row[j-1]+1, last[j-1]+cost)
			if i > 1 && j > 1 && x[i-1] == y[j-2] && x[i-2] == y[j-1] {
				row[j] = min(row[j], before[j-2]+1)
			}
		}
		before, last = last, row
	}
	return last[len(y)]
}
