package miniofolder

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
)

const serverConfigPath = "config/config.json"

// DefaultTarget names the settings of a subsystem that has no named targets.
const DefaultTarget = "_"

// ServerConfig has the values of `mc admin config` by subsystem, target and key. Some are secret.
type ServerConfig map[string]map[string]map[string]string

// ServerConfig returns the stored settings of the server, which are empty if MinIO has written none.
func (s *Store) ServerConfig(ctx context.Context) (ServerConfig, error) {
	text, err := s.readSystem(ctx, serverConfigPath)
	if errors.Is(err, ErrNotFound) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	var config ServerConfig
	text, err = s.decryptConfig(serverConfigPath, text)
	if err == nil {
		config, err = parseServerConfig(text)
	}
	if err != nil {
		return nil, fmt.Errorf("%q: %w", systemFolder+"/"+serverConfigPath, err)
	}
	return config, nil
}

// parseServerConfig reads {"api": {"_": [{"key": "root_access", "value": "on"}]}}.
func parseServerConfig(text []byte) (ServerConfig, error) {
	var stored map[string]map[string][]struct{ Key, Value string }
	if json.Unmarshal(text, &stored) != nil {
		return nil, unknownFormat("this format of the server's settings")
	}
	config := ServerConfig{}
	for subsystem, targets := range stored {
		config[subsystem] = map[string]map[string]string{}
		for target, pairs := range targets {
			values := map[string]string{}
			for _, pair := range pairs {
				values[pair.Key] = pair.Value
			}
			config[subsystem][target] = values
		}
	}
	return config, nil
}
