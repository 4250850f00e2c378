//go:build !unix

package advice

func ownerOf(string) (uid, gid int) { return 0, 0 }
