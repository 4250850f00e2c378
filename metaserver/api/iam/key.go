package iam

import (
	"cmp"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func describeKey(k *pb.KeyInfo) object {
	status := "Active"
	if k.GetInactive() || k.GetPaused() || k.GetEnded() {
		status = "Inactive"
	}
	return object{{"UserName", k.GetUser()}, {"AccessKeyId", k.GetId()}, {"Status", status}, {"CreateDate", formatDate(k.GetCreatedUnixMs())}}
}

func createKey(r *request) (object, error) {
	holder, err := r.findUserOrCaller()
	if err != nil {
		return nil, err
	}
	ans, err := r.service.CreateKey(r.ctx, &pb.KeyCreateRequest{Owner: r.caller.Owner, User: holder.GetName()})
	return object{{"AccessKey", append(describeKey(ans.GetKey()), field{"SecretAccessKey", ans.GetSecret()})}}, err
}

func listKeys(r *request) (object, error) {
	p, err := r.page()
	if err != nil {
		return nil, err
	}
	holder, err := r.findUserOrCaller()
	if err != nil {
		return nil, err
	}
	ans, err := r.service.ListKeys(r.ctx, &pb.KeyListRequest{Owner: r.caller.Owner, User: holder.GetName(), After: p.after, Limit: uint32(p.size)})
	keys, next := ans.GetKeys(), ""
	if ans.GetMore() {
		next = keys[len(keys)-1].GetId()
	}
	return endPage(object{{"AccessKeyMetadata", listOf(keys, describeKey)}}, next), err
}

// findKey returns the access key that the request names, if it belongs to a user of the caller's tenant. The check is
// needed because ListKeys shows an operator other keys too.
func (r *request) findKey() (*pb.KeyInfo, error) {
	id := r.params["AccessKeyId"]
	ans, err := r.service.ListKeys(r.ctx, &pb.KeyListRequest{Id: id})
	if err != nil && protocol.KindOf(err) != protocol.NotFound {
		return nil, err
	}
	for _, k := range ans.GetKeys() {
		if k.GetUserId() != "" && cmp.Or(k.GetOwner(), protocol.DefaultOwner) == r.caller.Owner {
			return k, nil
		}
	}
	return nil, notFound("no user has the access key %.128q", id)
}

// findKeyOfUser also demands that the key belongs to the request's user.
func (r *request) findKeyOfUser() (*pb.KeyInfo, error) {
	holder, err := r.findUserOrCaller()
	if err != nil {
		return nil, err
	}
	k, err := r.findKey()
	if err == nil && k.GetUserId() != holder.GetId() {
		return nil, notFound("the access key %q belongs to the user %q, not to %q", k.GetId(), k.GetUser(), holder.GetName())
	}
	return k, err
}

func updateKey(r *request) (object, error) {
	status, err := r.choice("Status", "Active", "Inactive")
	if err != nil {
		return nil, err
	}
	k, err := r.findKeyOfUser()
	switch {
	case err != nil:
		return nil, err
	case status == "Active" && k.GetEnded():
		return nil, unmodifiable("the access key %q has expired; create another", k.GetId())
	case status == "Active" && k.GetPaused():
		return nil, unmodifiable("the access key %q is paused until %q signs in to the console again", k.GetId(), k.GetUser())
	}
	_, err = r.service.SetKey(r.ctx, &pb.KeySetRequest{Id: k.GetId(), Inactive: status == "Inactive"})
	return nil, err
}

func deleteKey(r *request) (object, error) {
	k, err := r.findKeyOfUser()
	if err == nil {
		_, err = r.service.RevokeKey(r.ctx, &pb.KeyRevokeRequest{Id: k.GetId()})
	}
	return nil, err
}

func getLastUse(r *request) (object, error) {
	k, err := r.findKey()
	use := object{{"ServiceName", "N/A"}, {"Region", "N/A"}}
	if k.GetUsedUnixMs() != 0 {
		use = append(use, field{"LastUsedDate", formatDate(k.GetUsedUnixMs())})
	}
	return object{{"UserName", k.GetUser()}, {"AccessKeyLastUsed", use}}, err
}
