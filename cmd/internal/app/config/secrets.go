package config

import (
	"bytes"
	"errors"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

const hidden = "(hidden)"

// secretEndings end the keys whose values may be secret: tokens, URLs with tokens, and commands with arguments.
var secretEndings = []string{"token", "root-key-command", "notify", "notify-command"}

func isSecret(key string) bool {
	return slices.ContainsFunc(secretEndings, func(ending string) bool { return strings.HasSuffix(key, ending) })
}

// HideSecrets returns a configuration file without the values that may be secret. A file that has none is unchanged.
func HideSecrets(text []byte) ([]byte, error) {
	root, err := DecodeYAML(text)
	if err != nil {
		return nil, err
	}
	if root == nil || hideBelow(root) == 0 {
		return text, nil
	}
	var out bytes.Buffer
	encoder := yaml.NewEncoder(&out)
	encoder.SetIndent(2)
	err = errors.Join(encoder.Encode(root), encoder.Close())
	return out.Bytes(), err
}

func hideBelow(mapping *yaml.Node) (count int) {
	for i := 0; i+1 < len(mapping.Content); i += 2 {
		switch value := mapping.Content[i+1]; {
		case value.Kind == yaml.MappingNode:
			count += hideBelow(value)
		case isSecret(mapping.Content[i].Value):
			*value = yaml.Node{Kind: yaml.ScalarNode, Value: hidden}
			count++
		}
	}
	return count
}
