package levels

// bodies4 has the commands of feature level 4: first what has changed in those of level 3, then the new ones.
//
// The release with feature level 4 stores Version, Grant, LifecycleCursor and PutStandbyKey.row including any unknown
// fields, so these must not be filtered. At this level, a field added to them later must be stored as an unknown field
// would be.
var bodies4 = bodies3.with(fields{
	// bootstrap
	10: {2: {420: nil}},
	// commit
	13: {
		12: {340: nil}, 210: {1: nil, 2: nil, 3: nil, 30: nil}, 290: nil,
		340: {1: {1: nil, 2: nil, 3: {1: nil, 2: nil, 3: nil, 4: nil, 5: nil}}, 2: {1: nil, 2: nil, 3: nil, 4: nil, 5: nil, 6: nil, 7: nil, 8: nil, 340: nil}},
	},
	// create_upload
	15: {340: nil},
	// append_upload
	16: {
		5:   {340: nil},
		340: {1: {1: nil, 2: nil, 3: {1: nil, 2: nil, 3: nil, 4: nil, 5: nil}}, 2: {1: nil, 2: nil, 3: nil, 4: nil, 5: nil, 6: nil, 7: nil, 8: nil, 340: nil}},
	},
	// copied
	19: {2: {340: nil}},
	// register
	20: {310: nil},
	// put_meta_member
	21: {1: {310: {1: nil, 2: nil}}},
	// put_settings
	23: {1: {420: nil}},
	// put_bucket
	38: {
		5:   {1: nil, 2: nil, 3: nil, 4: nil, 5: {1: nil, 2: nil, 3: nil, 4: nil, 5: nil, 10: nil, 11: nil}, 100: nil, 101: nil, 102: nil, 340: nil},
		340: nil,
	},
	// undelete
	39: {220: nil},
	// empty_trash
	40: {3: {220: nil}},
	// change_layout
	45: {260: nil},
	// put_key
	65: {42: nil, 43: nil},
	// set_redundancy
	110: {2: {310: nil, 340: {1: nil, 2: nil}}},
	// import_key
	130: {42: nil, 43: nil, 44: nil},
	// create_bucket
	140: {3: {450: nil, 480: {1: nil, 2: nil}}},
	// update_bucket
	141: {3: {450: nil, 480: {1: nil, 2: nil}}},
	// put_webhook
	220: {1: {290: nil}},
	// import
	230: {200: nil},

	// require_encryption
	320: {1: {1: nil, 2: nil, 3: nil}},
	// check_stripes
	340: {1: recipe4},
	// set_new_buckets
	341: newBuckets4,
	// put_standby_key
	400: {1: nil, 2: nil},
	// note_key_export
	401: {1: nil},
	// put_identity
	402: {
		1: {
			1: nil, 2: nil, 3: nil, 4: nil, 5: nil, 6: nil, 7: meta3, 8: nil, 9: nil, 10: nil, 11: nil, 12: nil, 13: nil,
			14: nil, 20: {1: nil, 2: nil, 3: nil}, 21: {1: nil, 2: nil}, 22: nil, 23: nil, 30: nil, 31: nil,
			32: {1: nil, 2: nil, 3: nil, 4: nil, 5: nil, 6: nil, 7: nil}, 40: {1: nil, 2: nil, 3: nil}, 50: nil, 51: nil,
			60: {1: nil, 2: nil, 3: nil}, 61: nil, 62: nil, 63: nil,
			70: {1: nil, 2: nil, 3: nil, 4: nil, 5: nil, 6: nil, 7: nil, 8: nil, 9: nil, 10: nil, 11: nil, 12: nil, 13: nil},
		}, 2: nil, 3: nil,
	},
	// remove_identity
	403: {1: nil, 2: nil, 3: nil},
	// end_sessions
	404: {1: nil},
	// begin_epoch
	405: {1: nil},
	// sign_in
	406: {1: nil, 2: nil, 3: nil, 4: nil, 5: nil, 6: nil},
	// set_identity_settings
	407: {1: nil},
	// set_key
	408: {1: nil, 2: nil},
	// fork_bucket
	470: {1: call3, 2: nil, 3: nil, 4: nil, 5: nil},
})

// These messages are part of several commands.
var (
	newBuckets4 = fields{1: nil, 2: nil}
	recipe4     = fields{1: nil, 2: nil, 3: {1: nil, 2: nil, 3: nil, 4: nil, 5: nil}}
)
