//go:build integration

package streams

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"strings"

	"github.com/meros-project/meros/master/client"
)

// slaveRequest sends a request to the slave. Any status but 200 is an error.
func (x *cell) slaveRequest(method, path, contentType string, body []byte) (io.ReadCloser, error) {
	req, err := http.NewRequestWithContext(x.ctx, method, "http://"+x.slaveAddress+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Close = true
	req.Header.Set("Content-Type", contentType)
	req.Header.Set("Accept", "application/json")
	if contentType == recordIO {
		req.Header.Set("Message-Content-Type", "application/json")
	}

	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return nil, err
	}
	if resp.StatusCode != http.StatusOK {
		defer resp.Body.Close()
		text, _ := io.ReadAll(resp.Body)
		return nil, fmt.Errorf("%s: %s", resp.Status, text)
	}
	return resp.Body, nil
}

const recordIO = "application/recordio"

// containerOf returns the JSON field that names a task's container.
func (x *cell) containerOf(task client.Task) (string, error) {
	body, err := x.slaveRequest(http.MethodGet, "/containers", "", nil)
	if err != nil {
		return "", errors.Join(errSetUp, err)
	}
	defer body.Close()

	var all []struct {
		Container string `json:"container_id"`
		Task      string `json:"executor_id"`
	}
	err = json.NewDecoder(body).Decode(&all)
	for _, c := range all {
		if c.Task == string(task.ID) {
			return fmt.Sprintf(`"container_id":{"value":%q}`, c.Container), nil
		}
	}
	return "", errors.Join(errSetUp, err, errors.New("the task has no container"))
}

// A processIO is Mesos' message of that name, with data.
type processIO struct {
	Type string `json:"type"`
	Data struct {
		Type string `json:"type"`
		Data []byte `json:"data"`
	} `json:"data"`
}

var mesosOutput = toFile(func(x *cell, out io.Writer) error {
	task, err := x.start()
	if err != nil {
		return err
	}
	container, err := x.containerOf(task)
	if err != nil {
		return err
	}
	call := `{"type":"ATTACH_CONTAINER_OUTPUT","attach_container_output":{` + container + `}}`
	body, err := x.slaveRequest(http.MethodPost, "/api/v1", "application/json", []byte(call))
	if err != nil {
		return errors.Join(errSetUp, err)
	}
	defer body.Close()
	x.markAttached()
	return copyRecords(out, body)
})

var mesosSession = toFile(func(x *cell, out io.Writer) error {
	task, err := x.startIdle()
	if err != nil {
		return err
	}
	container, err := x.containerOf(task)
	if err != nil {
		return err
	}
	parent := strings.Replace(container, "container_id", "parent", 1)
	call := fmt.Sprintf(`{"type":"LAUNCH_NESTED_CONTAINER_SESSION","launch_nested_container_session":`+
		`{"container_id":{"value":"session",%s},"command":{"value":"sh %s"}}}`, parent, x.path("task"))
	body, err := x.slaveRequest(http.MethodPost, "/api/v1", "application/json", []byte(call))
	if err != nil {
		return errors.Join(errSetUp, err)
	}
	defer body.Close()
	return copyRecords(out, body)
})

// copyRecords copies standard output from a response, and fails if that breaks off.
func copyRecords(out io.Writer, body io.Reader) error {
	for records := bufio.NewReader(body); ; {
		if _, err := records.Peek(1); err == io.EOF {
			return nil
		}
		var size int
		if _, err := fmt.Fscanln(records, &size); err != nil {
			return err
		}
		var record processIO
		text := make([]byte, size)
		if _, err := io.ReadFull(records, text); err != nil {
			return err
		}
		if err := json.Unmarshal(text, &record); err != nil {
			return errors.Join(errSetUp, err)
		}
		if record.Data.Type == "STDOUT" {
			_, _ = out.Write(record.Data.Data) // a failure gives the wrong sum
		}
	}
}

// sendInput sends one request of ATTACH_CONTAINER_INPUT. An empty part ends the input.
func (x *cell) sendInput(container string, parts ...[]byte) error {
	var records []byte
	add := func(fields string) {
		call := `{"type":"ATTACH_CONTAINER_INPUT","attach_container_input":{` + fields + `}}`
		records = fmt.Appendf(records, "%d\n%s", len(call), call)
	}
	add(`"type":"CONTAINER_ID",` + container)
	for _, part := range parts {
		record := processIO{Type: "DATA"}
		record.Data.Type, record.Data.Data = "STDIN", part
		text, _ := json.Marshal(record) // it has only strings and bytes
		add(`"type":"PROCESS_IO","process_io":` + string(text))
	}

	body, err := x.slaveRequest(http.MethodPost, "/api/v1", recordIO, records)
	if err != nil {
		return err
	}
	return body.Close()
}

// mesosInput sends the stream in two requests. The first fits into the slave's buffers, and the
// second waits for the task, so that a late task finds no request under way.
func mesosInput(x *cell) error {
	task, err := x.start()
	if err != nil {
		return err
	}
	container, err := x.containerOf(task)
	if err != nil {
		return err
	}
	data, err := os.ReadFile(x.path("in"))
	if err != nil {
		return errors.Join(errSetUp, err)
	}

	const firstParts = 4
	parts := append(slices.Collect(slices.Chunk(data, 48<<10)), []byte{})
	if err := x.sendInput(container, parts[:firstParts]...); err != nil {
		return x.awaitInput(task, err)
	}
	_ = poll.Until(x.ctx, "the task reads", func() bool { // otherwise awaitInput fails
		info, err := os.Stat(x.path("got"))
		return err == nil && info.Size() > 1 // a late task reads one byte before its pause
	})
	return x.awaitInput(task, x.sendInput(container, parts[firstParts:]...))
}
