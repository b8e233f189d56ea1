// Package testcluster runs `highwater test-cluster` for a test. Copy this file into your project.
package testcluster

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"net/http"
	"os"
	"os/exec"
	"testing"
)

type Cluster struct {
	BootstrapServers  string `json:"bootstrap_servers"` // Separated by commas.
	ControlURL        string `json:"control_url"`
	SchemaRegistryURL string `json:"schema_registry_url"` // With --schema-registry. Separated by commas.
}

// Start returns a cluster that serves until the test ends, and then logs its output. Pass flags such as --kafka-timing.
func Start(t testing.TB, args ...string) (cluster Cluster) {
	log := new(bytes.Buffer)
	cmd := exec.Command(cmp.Or(os.Getenv("HIGHWATER_BIN"), "highwater"), append([]string{"test-cluster"}, args...)...)
	cmd.Stderr = log
	stdin, inErr := cmd.StdinPipe()
	stdout, outErr := cmd.StdoutPipe()
	if err := errors.Join(inErr, outErr, cmd.Start()); err != nil {
		t.Fatalf("highwater did not start: %v", err)
	}
	stop := func() error { return errors.Join(stdin.Close(), cmd.Wait()) }
	if err := json.NewDecoder(stdout).Decode(&cluster); err != nil {
		t.Fatalf("highwater did not start: %v\n%s", cmp.Or(stop(), err), log)
	}
	t.Cleanup(func() {
		if err := stop(); err != nil {
			t.Errorf("highwater failed: %v", err)
		}
		t.Logf("log of highwater:\n%s", log)
	})
	return cluster
}

// Call makes a call of the control API with a body in JSON. The error of a refusal has the server's message.
func (c Cluster) Call(name, body string) (answer map[string]any, err error) {
	var response *http.Response
	if name == "state" || name == "requests" {
		response, err = http.Get(c.ControlURL + "/" + name)
	} else {
		response, err = http.Post(c.ControlURL+"/"+name, "application/json", bytes.NewBufferString(body))
	}
	if err != nil {
		return nil, err
	}
	err = errors.Join(json.NewDecoder(response.Body).Decode(&answer), response.Body.Close())
	if message, refused := answer["error"].(string); refused {
		return nil, errors.New(name + ": " + message)
	}
	return answer, err
}
