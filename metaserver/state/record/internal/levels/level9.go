package levels

// bodies9 has the commands of feature level 9, as what has changed in those of level 8.
var bodies9 = bodies8.with(fields{
	// commit
	13: {70: {1190: nil, 1191: nil}},
	// register
	20: {1172: nil},
	// put_meta_member
	21: {1: {1172: nil}},
	// put_key
	65: {1185: nil},
	// remove_key
	67: {1185: nil},
	// import
	230: {5: {1190: nil, 1191: nil}},
})
