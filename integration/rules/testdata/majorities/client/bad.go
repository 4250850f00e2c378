package client

func hasQuorum(up int, voters []string) bool { return up > len(voters)/2 }

func hasMost(up, members int) bool { return 2*up > members }

func canElect(left []string) int { return links.CountElectors(left, nil) }

func middle(size int) int { return size / 2 }
