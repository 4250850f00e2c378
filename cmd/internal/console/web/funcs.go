package web

import (
	"fmt"
	"html/template"
	"math"
	"reflect"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/dustin/go-humanize"

	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/internal/text"
)

// These are the only functions of this package that generate markup. Each escapes its input.

func (s *Server) templateFuncs() template.FuncMap {
	return template.FuncMap{
		"asset": s.assets.url, "icon": icon, "name": formatName, "prose": formatProse, "sentence": Sentence, "visible": makeVisible,
		"duration": text.Age, "dict": makeDict, "meter": meter, "progress": progress,
		"bytes":   func(n any) string { return text.Size(uint64(max(0, number(n)))) },
		"quota":   formatQuota,
		"count":   formatCount,
		"plural":  formatPlural,
		"percent": func(part, whole any) string { return fmt.Sprintf("%.0f%%", math.Floor(percent(part, whole))) },
		"when":    func(t any) template.HTML { return formatTime(t, s.cfg.Now()) },
		"time":    func(t time.Time) string { return text.Time(t.UTC()) },
		"url":     func(path string, pairs ...any) string { return URL(path, toStrings(pairs)...) },
		"bucketURL": func(bucket, suffix string, pairs ...any) string {
			return BucketURL(bucket, suffix, toStrings(pairs)...)
		},
	}
}

func toStrings(values []any) (texts []string) {
	for _, v := range values {
		texts = append(texts, fmt.Sprint(v))
	}
	return texts
}

func makeDict(pairs ...any) map[string]any {
	dict := map[string]any{}
	for i := 0; i+1 < len(pairs); i += 2 {
		dict[fmt.Sprint(pairs[i])] = pairs[i+1]
	}
	return dict
}

// number converts any numeric type to float64. It panics for other types, which html/template turns into an error.
func number(n any) float64 { return reflect.ValueOf(n).Convert(reflect.TypeFor[float64]()).Float() }

// formatQuota shows a limit in the unit in which it was probably set, as the commands do.
func formatQuota(n any) string {
	return report.QuotaText(reflect.ValueOf(n).Convert(reflect.TypeFor[int64]()).Int())
}

func formatCount(n any) string { return humanize.Commaf(math.Round(number(n))) }

func formatPlural(n any, noun string) string {
	return formatCount(n) + " " + text.Plural(int64(math.Round(number(n))), noun)
}

func percent(part, whole any) float64 {
	if number(whole) <= 0 {
		return 0
	}
	return 100 * number(part) / number(whole)
}

func meter(part, whole any, label string) template.HTML {
	class, filled := "meter", percent(part, whole)
	switch {
	case filled >= 90:
		class += " bad"
	case filled >= 80:
		class += " warn"
	}
	return formatBar(class, filled, label)
}

func progress(part, whole any, label string) template.HTML {
	return formatBar("", percent(part, whole), label)
}

func formatBar(class string, filled float64, label string) template.HTML {
	return template.HTML(fmt.Sprintf(`<progress class="%s" max="100" value="%.1f" aria-label="%s"></progress>`,
		class, min(filled, 100), template.HTMLEscapeString(label)))
}

func icon(name string) template.HTML {
	return template.HTML(`<svg class="icon" aria-hidden="true"><use href="/assets/icons.svg#` + template.HTMLEscapeString(name) + `"/></svg>`)
}

// formatTime takes a time.Time or Unix milliseconds.
func formatTime(value any, now time.Time) template.HTML {
	t, isTime := value.(time.Time)
	if !isTime && number(value) != 0 {
		t = time.UnixMilli(int64(number(value)))
	}
	var shown string
	switch age := now.Sub(t); {
	case t.IsZero():
		return "never"
	case age.Abs() > 30*24*time.Hour:
		shown = t.UTC().Format(time.DateOnly) + " UTC"
	case age.Abs() < 5*time.Second:
		shown = "just now"
	case age < 0:
		shown = "in " + text.Age(-age*101/100) // Age rounds down, and would turn the 7 days that were just chosen into 6.
	default:
		shown = text.Age(age) + " ago"
	}
	return template.HTML(fmt.Sprintf(`<time datetime="%s" title="%s">%s</time>`, t.UTC().Format(time.RFC3339), text.Time(t.UTC()), shown))
}

// formatName isolates user-supplied text, so that it cannot change the direction of the surrounding text.
func formatName(text string) template.HTML {
	return template.HTML(`<bdi class="name">` + template.HTMLEscapeString(makeVisible(text)) + "</bdi>")
}

// makeVisible escapes invisible and control characters. Otherwise a right-to-left override (U+202E) could make an
// executable's name appear to end in ".txt".
func makeVisible(text string) string {
	var b strings.Builder
	for len(text) > 0 {
		r, size := utf8.DecodeRuneInString(text)
		if r == utf8.RuneError && size == 1 || unicode.In(r, unicode.Cc, unicode.Bidi_Control, unicode.Zl, unicode.Zp) {
			b.WriteString(strings.Trim(strconv.QuoteToASCII(text[:size]), `"`))
		} else {
			b.WriteString(text[:size])
		}
		text = text[size:]
	}
	return b.String()
}

// formatProse shows what is between backticks as code.
func formatProse(text string) template.HTML {
	parts := strings.Split(template.HTMLEscapeString(text), "`")
	if len(parts)%2 == 0 {
		return template.HTML(strings.Join(parts, "`"))
	}
	for i := 1; i < len(parts); i += 2 {
		parts[i] = "<code>" + parts[i] + "</code>"
	}
	return template.HTML(strings.Join(parts, ""))
}

// Sentence capitalizes a command-line style message and adds a period. A first word that may be a name keeps its case.
func Sentence(text string) string {
	if text == "" || text[0] == '`' && strings.Index(text[1:], "`") == len(text)-2 { // only a command
		return text
	}
	if first, _, _ := strings.Cut(text, " "); !strings.ContainsFunc(strings.TrimRight(first, ",:"), func(r rune) bool { return r < 'a' || r > 'z' }) {
		text = strings.ToUpper(text[:1]) + text[1:]
	}
	if strings.HasSuffix(text, "?") {
		return text
	}
	return strings.TrimSuffix(text, ".") + "."
}
