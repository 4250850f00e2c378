package report

import (
	"fmt"

	"github.com/ashlar/ashlar/client"
)

// Amount is a number of objects and the sum of their sizes.
type Amount struct {
	Objects int64 `json:"objects"`
	Bytes   int64 `json:"bytes"`
}

// Usage is what `ashlar du -o json` prints for a bucket. client.Usage explains the fields.
type Usage struct {
	Bucket        string `json:"bucket"`
	Total         Amount `json:"total"`
	Quota         Amount `json:"quota,omitzero"`
	Current       Amount `json:"current"`
	Noncurrent    Amount `json:"noncurrent"`
	Trash         Amount `json:"trash"`
	Snapshots     Amount `json:"snapshots"`
	Uploads       Amount `json:"uploads"`
	Puts          Amount `json:"puts"`
	DeleteMarkers int64  `json:"delete_markers"`
	Counting      bool   `json:"counting"`
}

// UsageOf converts the SDK's type.
func UsageOf(u client.Usage) Usage {
	return Usage{
		Bucket: u.Bucket, Total: Amount(u.Total), Quota: Amount(u.Quota), Current: Amount(u.Current), Noncurrent: Amount(u.Noncurrent),
		Trash: Amount(u.Trash), Snapshots: Amount(u.Snapshots), Uploads: Amount(u.Uploads),
		Puts: Amount(u.Puts), DeleteMarkers: u.DeleteMarkers, Counting: u.Counting,
	}
}

// PrefixUsage is what `ashlar du -o json` prints for a prefix.
type PrefixUsage struct {
	Bucket  string `json:"bucket"`
	Prefix  string `json:"prefix"`
	Current Amount `json:"current"`
	// FolderSizes is set with --depth.
	*FolderSizes
}

// FolderSizes divides the current objects of a prefix.
type FolderSizes struct {
	// Folders are the largest folders, the largest first. OmittedFolders counts the others.
	Folders        []FolderUsage `json:"folders"`
	OmittedFolders int64         `json:"omitted_folders"`
	// Direct are the objects that are in no folder below the prefix.
	Direct Amount `json:"direct"`
}

// FolderUsage has the current objects of a folder and its subfolders.
type FolderUsage struct {
	Prefix string `json:"prefix"`
	Amount
}

// QuotaText returns a text that bucketsetting.ParseQuota reads as exactly n, with the unit that needs the fewest digits.
func QuotaText(n int64) string {
	if n == 0 {
		return "off"
	}
	number, unit := n, "B"
	for i, binary, decimal := 0, int64(1), int64(1); i < len("KMGTPE"); i++ {
		if decimal *= 1000; n%decimal == 0 && n/decimal < number {
			number, unit = n/decimal, "kMGTPE"[i:i+1]+"B"
		}
		if binary <<= 10; n%binary == 0 && n/binary < number {
			number, unit = n/binary, "KMGTPE"[i:i+1]+"iB"
		}
	}
	return fmt.Sprintf("%d %s", number, unit)
}
