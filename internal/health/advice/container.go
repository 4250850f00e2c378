package advice

import "strings"

const (
	kubectl = "kubectl"
	// toolsImage has chown and mv, which Ashlar's image lacks.
	toolsImage = "busybox"
)

// Container is the container of a server, as an operator outside it reaches it.
type Container struct {
	// Tool is docker, podman or kubectl.
	Tool string `json:"tool"`
	// Name is the id of the container, or the name of the pod.
	Name      string `json:"name"`
	Namespace string `json:"namespace,omitempty"`
	// User is the UID:GID of its processes.
	User string `json:"user"`
}

func (c *Container) call(args ...string) string {
	if c.Namespace != "" {
		return Join(c.Tool, "-n", c.Namespace) + " " + Join(args...)
	}
	return Join(c.Tool) + " " + Join(args...)
}

func (c *Container) exec(words []string) string {
	if c.Tool == kubectl {
		return c.call("exec", c.Name, "--") + " " + Join(words...)
	}
	return c.call("exec", c.Name) + " " + Join(words...)
}

// runOnVolumes runs words in a second container with the same image and volumes, because nothing can be executed in
// a container whose server has stopped.
func (c *Container) runOnVolumes(words []string) string {
	if c.Tool == kubectl {
		second := c.Name + "-repair"
		container := c.call("get", "pod", c.Name, "-o", "jsonpath={.spec.containers[0].name}")
		return c.call("debug", c.Name, "--attach", "--same-node", "--copy-to", second, "--container") + ` "$(` + container + `)" -- ` +
			Join(words...) + "; " + c.call("delete", "pod", second)
	}
	image := c.call("inspect", "-f", "{{.Image}}", c.Name)
	return c.call("run", "--rm", "--volumes-from", c.Name, "--user", c.User, "--entrypoint", words[0]) + ` "$(` + image + `)" ` + Join(words[1:]...)
}

// confine moves a step of [RunProgram] to the container's volumes. On the host, its paths lead to other files.
func (c *Container) confine(s Step) Step {
	switch {
	case c.Tool == kubectl:
		s.Text += ", in a pod that mounts the volumes of " + c.Name + " at the same paths (" + s.Command + ")"
		s.Action, s.Command = ActionRead, ""
	case !strings.HasPrefix(s.Command, c.call("run")):
		s.Command = c.call("run", "--rm", "--volumes-from", c.Name, toolsImage) + " " + s.Command
	}
	return s
}

func (c *Container) control(verb string) string {
	switch {
	case c.Tool != kubectl:
		return c.call(verb, c.Name)
	case verb == "restart":
		return c.call("delete", "pod", c.Name)
	}
	return "" // Kubernetes starts pods by itself, and cannot stop a single one.
}
