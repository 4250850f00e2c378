package findings

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol/pb"
)

func numberOf(b *pb.BlockNode) string { return strconv.FormatUint(uint64(b.GetNode()), 10) }

func nodeSubject(b *pb.BlockNode) string { return "node " + numberOf(b) }

func memberSubject(m *pb.MetaMember) string { return "metaserver " + m.GetId() }

func nodeName(b *pb.BlockNode) string {
	return fmt.Sprintf("blockserver %d (%s)", b.GetNode(), b.GetAddress())
}

// maxNamed bounds the blockservers that one finding names.
const maxNamed = 5

// names lists blockservers by their numbers.
func names(nodes []*pb.NodeInfo) string {
	var numbers []string
	for _, n := range nodes {
		numbers = append(numbers, numberOf(n.GetNode()))
	}
	if len(numbers) == 1 {
		return "blockserver " + numbers[0]
	}
	return "blockservers " + listSome(numbers)
}

// listSome joins the first maxNamed words, and counts the others.
func listSome(words []string) string {
	if more := len(words) - maxNamed; more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(words[:maxNamed], ", "), more)
	}
	return strings.Join(words, ", ")
}

func doNotRespond(n int) string {
	if n == 1 {
		return "does not respond"
	}
	return "do not respond"
}

// shortID returns the beginning of a metaserver's id, which is enough to recognize the
// server.
func shortID(id string) string {
	const digits = 12
	return id[:min(digits, len(id))]
}

func countThatHave(n uint64, thing string) string {
	if n == 1 {
		return "1 " + thing + " has"
	}
	return text.Count(n, thing) + " have"
}
