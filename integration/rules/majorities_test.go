package rules

import "testing"

func TestMajorities(t *testing.T) {
	checkClean(t, CheckMajorities(loadTree(t, root)))
}

func TestMajoritiesReportsBadSource(t *testing.T) {
	checkReports(t, CheckMajorities(loadBad(t, "majorities")), "bad.go:3", "bad.go:5", "bad.go:7")
}
