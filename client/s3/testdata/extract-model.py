"""Prints s3-model.txt from the installed botocore: python3 extract-model.py > s3-model.txt"""
import botocore
import botocore.loaders

model = botocore.loaders.Loader().load_service_model("s3", "service-2")


def find_leaves(path, member):
    """Yields the paths of the elements and attributes that have a value, or no children."""
    shape = model["shapes"][member["shape"]] | member
    if shape["type"] == "list":
        item = shape["member"]
        yield from find_leaves(path if shape.get("flattened") else path + "/" + item.get("locationName", "member"), item)
    elif shape["type"] == "structure" and shape["members"]:
        for name, child in shape["members"].items():
            yield from find_leaves(path + "/" + "@" * child.get("xmlAttribute", False) + child.get("locationName", name), child)
    else:
        yield path


print(f"# The names in the S3 model of botocore {botocore.__version__} (Amazon Web Services, Apache License 2.0), by extract-model.py.")
print("# Operation, method, path, then ?parameters, headers and /paths/of/elements. A * marks what is required.")
for name, operation in model["operations"].items():
    shape = model["shapes"].get(operation.get("input", {}).get("shape"), {})
    words = [name, operation["http"]["method"], operation["http"]["requestUri"]]
    for member, place in shape.get("members", {}).items():
        mark = {"querystring": "?", "header": "", "headers": ""}.get(place.get("location"))
        if mark is not None:
            words.append("*" * (member in shape.get("required", [])) + mark + (place["locationName"] if mark else place["locationName"].lower()))
        elif "location" not in place and member != shape.get("payload"):
            words += find_leaves(f"/{operation['input'].get('locationName')}/{place.get('locationName', member)}", place)
        elif "location" not in place and model["shapes"][place["shape"]]["type"] == "structure":
            words += find_leaves("/" + place.get("locationName", member), place)
    print(*dict.fromkeys(words))
