package web

import (
	"html/template"
	"testing"
	"time"
)

func TestTextStaysText(t *testing.T) {
	now := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	for _, c := range [][2]template.HTML{
		{formatName(`<script>"&`), `<bdi class="name">&lt;script&gt;&#34;&amp;</bdi>`},
		{formatName("a\u202etxt.exe\n\xff"), `<bdi class="name">a\u202etxt.exe\n\xff</bdi>`},
		{formatName("שלום é"), `<bdi class="name">שלום é</bdi>`},
		{formatProse("run `ls <b>` or `x`"), "run <code>ls &lt;b&gt;</code> or <code>x</code>"},
		{formatProse("one ` <b>"), "one ` &lt;b&gt;"},
		{meter(95, uint64(100), `"><b`), `<progress class="meter bad" max="100" value="95.0" aria-label="&#34;&gt;&lt;b"></progress>`},
		{progress(1, 0, "x"), `<progress class="" max="100" value="0.0" aria-label="x"></progress>`},
		{formatTime(int64(0), now), "never"},
		{formatTime(now.Add(7*24*time.Hour-time.Second), now), `<time datetime="2026-01-09T03:04:04Z" title="2026-01-09 03:04:04+00:00">in 7 days</time>`},
		{formatTime(now.Add(-3*time.Minute).UnixMilli(), now), `<time datetime="2026-01-02T03:01:05Z" title="2026-01-02 03:01:05+00:00">3 minutes ago</time>`},
	} {
		if c[0] != c[1] {
			t.Errorf("got %s, want %s", c[0], c[1])
		}
	}
}

func TestWords(t *testing.T) {
	for _, c := range [][2]string{
		{formatPlural(1, "copy"), "1 copy"},
		{formatPlural(1234, "copy"), "1,234 copies"},
		{formatPlural(uint32(2), "key"), "2 keys"},
		{Sentence("the key has ended"), "The key has ended."},
		{Sentence("`ashlar gc resume`"), "`ashlar gc resume`"},
		{Sentence("docs/a is locked."), "docs/a is locked."},
		{BucketURL("docs", "/object", "name", "a//../b?", "version", ""), "/buckets/docs/object?name=a%2F%2F..%2Fb%3F"},
	} {
		if c[0] != c[1] {
			t.Errorf("got %q, want %q", c[0], c[1])
		}
	}
}
