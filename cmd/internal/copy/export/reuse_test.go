package export

import (
	"os"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
)

func TestMovedContentIsNotSent(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	inBothScopes(t, func(w *world) {
		contents := map[string]string{"a": "same", "b": "same", "c": strings.Repeat("large", 2000)}
		from := "plain/"
		moveTo := func(to string) {
			for name, content := range contents {
				w.delete(from + name)
				w.put(to+name, content)
			}
			from = to
		}
		moveTo("plain/old/")
		w.export()
		for _, to := range []string{"plain/new/", "versioned/", "versioned/z/", "plain/back/"} {
			moveTo(to)
			w.equal("sent after a move to "+to, []string(nil), w.export())
		}
		stat := func(name string) os.FileInfo { return must(os.Stat(w.path(w.latestEntry("plain", name).Location()))) }
		w.equal("two objects share a file", false, os.SameFile(stat("back/a"), stat("back/b")))
		w.cfg.Keep = 0
		w.export()
		w.checkNoLeaks()
	})
}

func TestRotDoesNotFollowAMove(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.beIncremental()
	w.cfg.Keep = 0
	w.put("plain/a", "content")
	w.export()
	w.rot("plain/a")
	w.delete("plain/a")
	w.put("plain/b", "content")
	w.equal("sent", []string{"plain/b"}, w.export())
}

func TestRotInAHardLinkIsRepairedForBothNames(t *testing.T) {
	t.Parallel()
	inBothScopes(t, func(w *world) {
		w.cfg.VerifyPercent = nil
		for from, to := range map[string]string{"plain/a": "plain/b", "plain/c": "versioned/d", "plain/e": "earlier/f"} {
			w.put(from, from)
			w.export()
			w.delete(from)
			w.put(to, from)
			w.export()
			bucket, name, _ := strings.Cut(to, "/")
			w.rot(w.latestEntry(bucket, name).Location())
			w.equal("damaged files", 2, len(w.unreadable()))
			w.equal("files sent again", 2, len(w.export()))
			w.expectNotice(from + `" is missing or damaged`)
			w.expectNotice(to + `" is missing or damaged`)
		}
	})
}
