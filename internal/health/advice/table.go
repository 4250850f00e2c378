package advice

import (
	"cmp"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	critical = pb.Finding_CRITICAL
	warning  = pb.Finding_WARNING
	note     = pb.Finding_NOTE
)

// topic is a section of the manual's page of findings.
type topic string

const (
	topicServer     topic = "Servers and links"
	topicMetadata   topic = "Metadata and quorum"
	topicDisks      topic = "Disks and blockservers"
	topicRedundancy topic = "Redundancy"
	topicBackups    topic = "Backups and exports"
	topicSites      topic = "Replication and imports"
	topicSecurity   topic = "Access and encryption"
	topicBuckets    topic = "Buckets and events"
	topicOperation  topic = "Upgrades and maintenance"
)

// Kind is a row of the table.
type Kind struct {
	code     string
	severity pb.Finding_Severity
	topic    topic
	// cause and remedy are whole sentences for the manual.
	cause, remedy string
	// page is the page that says more, relative to the folder docs. It may be empty.
	page string
	// losesData is set if a finding of this kind may have a step that loses data.
	losesData bool
}

// table is complete once the package is initialized.
var table []*Kind

func define(k Kind) *Kind {
	table = append(table, &k)
	return &k
}

// Kinds returns the table, sorted by code.
func Kinds() []*Kind {
	return slices.SortedFunc(slices.Values(table), func(a, b *Kind) int { return cmp.Compare(a.code, b.code) })
}

// Code returns the name of the kind, such as "metaserver-silent".
func (k *Kind) Code() string { return k.code }

// LosesData reports whether a finding of this kind may have a step that loses data.
func (k *Kind) LosesData() bool { return k.losesData }

// Is reports whether f is of this kind.
func (k *Kind) Is(f *pb.Finding) bool { return f.GetCode() == k.code }

// IsAny reports whether f is of one of these kinds.
func IsAny(f *pb.Finding, kinds ...*Kind) bool {
	return slices.ContainsFunc(kinds, func(k *Kind) bool { return k.Is(f) })
}

// New makes a finding with the kind's usual severity. subject identifies the thing concerned for as long as the
// finding lasts, and is empty for the whole store. The caller may add evidence, or change the severity.
func (k *Kind) New(subject, what string, steps ...Step) *pb.Finding {
	f := &pb.Finding{Severity: k.severity, Code: k.code, Subject: subject, What: what}
	SetSteps(f, steps...)
	return f
}

// SetSteps replaces the steps of f.
func SetSteps(f *pb.Finding, steps ...Step) {
	f.Steps, f.Next = nil, Line(steps...)
	for _, s := range steps {
		f.Steps = append(f.Steps, s.encode())
	}
}

// Line returns steps in one line, for a log or the hint of an error.
func Line(steps ...Step) string {
	var parts []string
	for _, s := range steps {
		part := s.Sentence()
		if s.Command != "" {
			part += ": `" + s.Command + "`"
		}
		parts = append(parts, part)
	}
	return strings.Join(parts, "; ")
}
