package levels

// bodies2 has the commands of feature level 2: first what has changed in those of level 1, then the new ones.
//
// The release with feature level 2 stores PutKey.grants and EmptyTrash.next_version including any unknown fields, so
// these must not be filtered. So Version cannot get new fields, and apply must itself ignore those of a key's Grant.
var bodies2 = bodies1.with(fields{
	// commit
	13: {
		1: {11: nil}, 4: {3: {1: nil, 2: {1: nil, 2: nil}, 3: nil}}, 12: {8: nil}, 13: {1: nil, 2: nil, 3: {1: nil, 2: nil}},
		14: nil, 15: {1: nil, 2: {1: nil, 2: nil}},
	},
	// delete
	14: {1: {11: nil}, 3: {2: {3: {1: nil, 2: {1: nil, 2: nil}, 3: nil}}}},
	// create_upload
	15: {1: {11: nil}},
	// append_upload
	16: {1: {11: nil}, 5: {8: nil}, 6: nil},
	// abort_upload
	17: {1: {11: nil}},
	// copied
	19: {2: {8: nil}},
	// deleted
	28: {1: {2: {9: nil, 10: nil}}},
	// remove_node
	31: {3: nil, 4: nil},
	// start_generation
	33: {3: nil},
	// undelete
	39: {1: {11: nil}, 5: {3: {1: nil, 2: {1: nil, 2: nil}, 3: nil}}},
	// empty_trash
	40: {
		3: {1: nil, 2: nil, 3: nil, 4: {1: nil, 2: nil}, 5: {1: nil, 2: nil, 3: nil, 4: {1: nil, 2: nil}, 5: {1: nil, 2: nil}, 10: nil, 11: nil}},
		4: nil, 5: nil,
	},
	// delete_prefix
	41: {1: {11: nil}},

	// tick
	54: {},
	// put_join_token
	60: {1: nil, 2: nil, 3: nil, 4: nil, 5: nil},
	// use_join_token
	61: {1: nil, 2: nil, 3: nil},
	// remove_join_token
	62: {1: nil},
	// put_key
	65: {1: nil, 2: nil, 3: nil, 4: nil, 5: nil},
	// rotate_key
	66: {1: nil, 2: nil, 3: nil, 4: version1},
	// remove_key
	67: {1: nil},
	// note_key_uses
	68: {1: {1: nil, 2: nil}},
	// copy_page
	70: {1: call2, 2: nil, 3: nil, 4: {1: nil, 2: nil, 3: version1, 4: nil, 5: nil}},
	// revoke_certificate
	72: {1: nil},
	// replace_authority
	73: {1: nil, 2: nil, 3: version1, 4: nil, 5: nil},
	// drop_old_authority
	74: {1: version1, 2: nil, 3: nil},
	// put_recovery_key
	75: {1: nil, 2: nil},
	// copy_prefix
	77: {1: call2, 2: nil, 3: nil, 4: nil, 5: nil, 6: nil},
	// copy_prefix_step
	78: {1: version1, 2: nil},
})

// These messages are part of several commands.
var (
	call2 = call1.with(fields{11: nil})
)
