package advice

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

const repository = "../../../"

// TestManualIsFresh writes the page if UPDATE is set.
func TestManualIsFresh(t *testing.T) {
	const page, mark = repository + "docs/reference/findings.md", "<!-- The rest is generated from internal/health/advice. -->\n"
	have, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	introduction, _, _ := strings.Cut(string(have), mark)
	want := introduction + mark + renderTable()
	if os.Getenv("UPDATE") != "" {
		have, err = []byte(want), os.WriteFile(page, []byte(want), 0o644)
	}
	if err != nil || string(have) != want {
		t.Errorf("the page of findings is stale (%v): run UPDATE=1 go test ./internal/health/advice", err)
	}
	for _, k := range table {
		if n := strings.Count(want, "\n| `"+k.code+"` |"); n != 1 {
			t.Errorf("%s has %d rows", k.code, n)
		}
	}
}

var topics = []topic{
	topicServer, topicMetadata, topicDisks, topicRedundancy, topicBackups, topicSites, topicSecurity, topicBuckets, topicOperation,
}

func renderTable() string {
	var b strings.Builder
	for _, t := range topics {
		heading := fmt.Sprintf("\n## %s\n\n| code | severity | cause | remedy |\n| --- | --- | --- | --- |\n", t)
		for _, k := range Kinds() {
			if k.topic == t {
				b.WriteString(heading + k.row())
				heading = ""
			}
		}
	}
	return b.String()
}

func (k *Kind) row() string {
	remedy := k.remedy
	if k.losesData {
		remedy += " **A step can lose data.**"
	}
	if k.page != "" {
		name, _, _ := strings.Cut(k.page, ".md")
		remedy += fmt.Sprintf(" See [%s](../%s).", name, k.page)
	}
	return fmt.Sprintf("| `%s` | %s | %s | %s |\n", k.code, strings.ToLower(k.severity.String()), k.cause, remedy)
}
