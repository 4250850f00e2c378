package survival

func hasQuorum(up, voters int) bool { return up > voters/2 }
