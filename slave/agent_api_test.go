package slave

import (
	"bufio"
	"bytes"
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/proto/mesosv1"
	"github.com/meros-project/meros/internal/proto/transport/memtransport"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// An agentRig is a slave with one task, and a client of its agent API.
type agentRig struct {
	apiClient
	slave     *runningSlave
	master    *scriptedMaster
	container string // the task's id, as JSON
}

func newAgentRig(t *testing.T, sessions bool, task offer.Task) agentRig {
	network := memtransport.New()
	m := newMaster(t, network, "master:5050", 1)
	s := startSlave(t, Config{WorkDir: workDir(t), Masters: []string{"master:5050"}, Network: network, Isolators: []string{"process"},
		Sessions: sessions, Leave: true, Version: "1.2.3"})
	<-s.Ready()
	m.send(launch(task))
	id := m.state(task.ID, offer.Running).Container.ID
	server := httptest.NewServer(s.Handler())
	t.Cleanup(func() {
		s.stop()
		server.Close()
	})
	return agentRig{newAPIClient(t, server.URL+"/api/v1", mesosv1.JSON), s, m, `{"value":"` + id + `"}`}
}

// call posts a call whose parameters, if any, go into the field that is named like its type.
func (r agentRig) call(status int, kind, parameters string, headers ...string) *bufio.Reader {
	r.t.Helper()
	text := `{"type":"` + kind + `"}`
	if parameters != "" {
		text = fmt.Sprintf(`{"type":%q,%q:{%s}}`, kind, strings.ToLower(kind), parameters)
	}
	return r.post(status, bytes.NewReader(r.encode(&mesosv1.AgentCall{}, text)), headers...)
}

func (r agentRig) ask(kind, parameters string) *mesosv1.AgentResponse {
	r.t.Helper()
	b, err := io.ReadAll(r.call(200, kind, parameters))
	require.NoError(r.t, err)
	out := &mesosv1.AgentResponse{}
	r.decode(b, out)
	require.Equal(r.t, kind, out.GetType().String())
	return out
}

// nested returns the container_id parameter for a session in the task's container.
func (r agentRig) nested(name string) string {
	return `"container_id":{"value":"` + name + `","parent":` + r.container + `}`
}

// stream makes a call with the headers of `mesos task exec`.
func (r agentRig) stream(status int, kind, parameters string) *bufio.Reader {
	r.t.Helper()
	return r.call(status, kind, parameters, "Accept", "application/recordio", "Message-Accept", string(r.media))
}

func (r agentRig) launchSession(status int, name, line, more string) *bufio.Reader {
	r.t.Helper()
	return r.stream(status, "LAUNCH_NESTED_CONTAINER_SESSION", fmt.Sprintf(`%s,"command":{"value":%q}%s`, r.nested(name), line, more))
}

// records encodes an input stream: the container's id, then ProcessIO messages.
func (r agentRig) records(id string, processIO ...string) io.Reader {
	var out bytes.Buffer
	parts := []string{`"type":"CONTAINER_ID",` + id}
	for _, p := range processIO {
		parts = append(parts, `"type":"PROCESS_IO","process_io":`+p)
	}
	for _, part := range parts {
		b := r.encode(&mesosv1.AgentCall{}, `{"type":"ATTACH_CONTAINER_INPUT","attach_container_input":{`+part+`}}`)
		fmt.Fprintf(&out, "%d\n%s", len(b), b)
	}
	return &out
}

func (r agentRig) input(status int, body io.Reader) {
	r.t.Helper()
	r.post(status, body, "Content-Type", "application/recordio", "Message-Content-Type", string(r.media))
}

func stdin(text string) string {
	return `{"type":"DATA","data":{"type":"STDIN","data":"` + base64.StdEncoding.EncodeToString([]byte(text)) + `"}}`
}

// output reads a stream to its end.
func (r agentRig) output(stream *bufio.Reader) (stdout, stderr string) {
	for p := (&mesosv1.ProcessIO{}); r.record(stream, p); {
		if p.GetData().GetType() == mesosv1.ProcessIO_Data_STDERR {
			stderr += string(p.GetData().GetData())
		} else {
			stdout += string(p.GetData().GetData())
		}
	}
	return stdout, stderr
}

func (r agentRig) exitStatus(name string) int32 {
	return r.ask("WAIT_CONTAINER", r.nested(name)).GetWaitContainer().GetExitStatus()
}

func TestAgentAPIStateAndFiles(t *testing.T) {
	t.Parallel()
	r := newAgentRig(t, false, sized(command("t-1", `printf 'ab\377d' > file; exec sleep 1000`), "cpus:0.5"))
	const sandbox = `"path":"/frameworks/f-1/tasks/t-1`
	testenv.Eventually(t, "the task has written", func() bool {
		files := r.ask("LIST_FILES", sandbox+`"`).GetListFiles().GetFileInfos()
		return slices.ContainsFunc(files, func(f *mesosv1.AgentFile) bool {
			return f.GetPath() == "/frameworks/f-1/tasks/t-1/file" && f.GetSize() == 4
		})
	})
	for _, r.media = range []mesosv1.Media{mesosv1.JSON, mesosv1.Protobuf} {
		require.True(t, r.ask("GET_HEALTH", "").GetGetHealth().GetHealthy())
		require.Equal(t, "1.2.3", r.ask("GET_VERSION", "").GetGetVersion().GetVersionInfo().GetVersion())
		require.True(t, slices.ContainsFunc(r.ask("GET_FLAGS", "").GetGetFlags().GetFlags(), func(f *mesosv1.Flag) bool {
			return f.GetName() == "master" && f.GetValue() == "master:5050"
		}))
		require.NotNil(t, r.ask("GET_LOGGING_LEVEL", "").GetGetLoggingLevel().Level)
		require.Equal(t, "here", r.ask("GET_AGENT", "").GetGetAgent().GetAgentInfo().GetHostname())
		require.Equal(t, "f-1", r.ask("GET_FRAMEWORKS", "").GetGetFrameworks().GetFrameworks()[0].GetFrameworkInfo().GetId().GetValue())
		require.Empty(t, r.ask("GET_EXECUTORS", "").GetGetExecutors().GetExecutors())
		require.Len(t, r.ask("GET_TASKS", "").GetGetTasks().GetLaunchedTasks(), 1)
		task := r.ask("GET_STATE", "").GetGetState().GetGetTasks().GetLaunchedTasks()[0]
		require.Equal(t, mesosv1.TaskState_TASK_RUNNING, task.GetState())
		require.Equal(t, 0.5, task.GetResources()[0].GetScalar().GetValue())
		require.Contains(t, r.container, task.GetStatuses()[0].GetContainerStatus().GetContainerId().GetValue())
		container := r.ask("GET_CONTAINERS", "").GetGetContainers().GetContainers()[0]
		require.Equal(t, `{"value":"`+container.GetContainerId().GetValue()+`"}`, r.container)
		require.Equal(t, "t-1", container.GetExecutorId().GetValue())
		require.True(t, slices.ContainsFunc(r.ask("GET_METRICS", "").GetGetMetrics().GetMetrics(), func(m *mesosv1.Metric) bool {
			return m.GetName() == "slave/registered" && m.GetValue() == 1
		}))
		for parameters, want := range map[string]string{`"offset":0`: "ab\xffd", `"offset":1,"length":2`: "b\xff", `"offset":18446744073709551615`: ""} {
			file := r.ask("READ_FILE", sandbox+`/file",`+parameters).GetReadFile()
			require.Equal(t, want, string(file.GetData()))
			require.EqualValues(t, 4, file.GetSize())
		}
		r.call(404, "READ_FILE", sandbox+`/../../../../../../meta/journal","offset":0`)
		r.call(404, "READ_FILE", "")
		r.call(501, "LAUNCH_CONTAINER", "")
		r.call(406, "GET_HEALTH", "", "Accept", "text/html")
		r.call(415, "GET_HEALTH", "", "Content-Type", "text/plain")
		r.launchSession(403, "off", "true", "")
	}
}

func TestAgentAPINestedSessions(t *testing.T) {
	t.Parallel()
	r := newAgentRig(t, true, command("t-1", "exec sleep 1000"))
	for _, r.media = range []mesosv1.Media{mesosv1.JSON, mesosv1.Protobuf} {
		// `mesos task exec -i` first sends an input stream without data, to test the connection.
		out := r.launchSession(200, "a", "cat; echo $MESOS_TASK_ID >&2; exit 5", "")
		r.launchSession(409, "a", "true", "")
		r.call(409, "REMOVE_CONTAINER", r.nested("a"))
		r.input(200, r.records(r.nested("a")))
		r.input(400, io.MultiReader(r.records(r.nested("a")), strings.NewReader("99999999\n")))
		r.input(200, r.records(r.nested("a"), stdin("typed"), `{"type":"CONTROL","control":{"type":"HEARTBEAT"}}`, stdin("")))
		stdout, stderr := r.output(out)
		require.Equal(t, []string{"typed", "t-1\n"}, []string{stdout, stderr})
		require.EqualValues(t, 5<<8, r.exitStatus("a"))
		r.call(200, "REMOVE_CONTAINER", r.nested("a"))
		r.call(404, "WAIT_CONTAINER", r.nested("a"))
	}

	// The input is answered when the command ends, although the client keeps its stream open.
	out := r.launchSession(200, "tty", "read x; stty size", `,"container":{"type":"MESOS","tty_info":{}}`)
	open, hangUp := io.Pipe()
	defer hangUp.Close()
	resize := `{"type":"CONTROL","control":{"type":"TTY_INFO","tty_info":{"window_size":{"rows":31,"columns":99}}}}`
	r.input(200, io.MultiReader(r.records(r.nested("tty"), resize, stdin("\n")), open))
	stdout, _ := r.output(out)
	require.Contains(t, stdout, "31 99")

	r.launchSession(200, "killed", "exec sleep 1000", "")
	r.call(200, "KILL_NESTED_CONTAINER", r.nested("killed"))
	require.EqualValues(t, 9, r.ask("WAIT_NESTED_CONTAINER", r.nested("killed")).GetWaitNestedContainer().GetExitStatus())

	r.launchSession(400, "image", "true", `,"container":{"type":"DOCKER","docker":{"image":"x"}}`)
	r.input(400, r.records(`"container_id":`+r.container)) // the task has no standard input
	r.container = `{"value":"unknown"}`
	r.launchSession(404, "orphan", "true", "")
	testenv.Eventually(t, "no session is counted", func() bool {
		r.slave.sessions.mu.Lock()
		defer r.slave.sessions.mu.Unlock()
		return r.slave.sessions.all == 0
	})
}

func TestAgentAPIAttach(t *testing.T) {
	t.Parallel()
	task := command("t-1", "read a; read b; echo got $a $b; cat")
	task.Streams = &offer.Streams{Stdin: true}
	r := newAgentRig(t, true, task)
	id := `"container_id":` + r.container
	out := r.stream(200, "ATTACH_CONTAINER_OUTPUT", id)
	r.input(200, r.records(id))
	r.input(200, r.records(id, stdin("one\n")))
	r.input(200, r.records(id, stdin("two\n"), stdin("")))
	stdout, _ := r.output(out)
	require.Equal(t, "got one two\n", stdout)
	r.master.state("t-1", offer.Finished)
}

func FuzzAgentRecords(f *testing.F) {
	f.Add([]byte("21\n{\"type\":\"GET_HEALTH\"}0\n-1\n"))
	f.Fuzz(func(t *testing.T, b []byte) {
		for _, media := range []mesosv1.Media{mesosv1.JSON, mesosv1.Protobuf} {
			records := bufio.NewReader(bytes.NewReader(b))
			for n := 0; ; n++ {
				call, err := mesosv1.ReadAgentRecord(media, records, 1024)
				if err != nil {
					break
				}
				require.Less(t, n, len(b)/2, "each record has a length line")
				_, _, _ = call.GetLaunchNestedContainerSession().Session()
			}
		}
	})
}

func TestAgentAPI_ListsUnacknowledgedOperations(t *testing.T) {
	t.Parallel()
	r := newAgentRig(t, false, command("t-1", "exec sleep 1000"))
	require.Empty(t, r.ask("GET_OPERATIONS", "").GetGetOperations().GetOperations())
	reserved, err := resource.Parse("cpus(web):0.1")
	require.NoError(t, err)
	r.master.send(&message.Apply{Framework: "f-1", UUID: offer.UUID{1}, Operation: offer.Operation{ID: "op-1", Kind: offer.OperationReserve, Resources: reserved}})
	var listed []*mesosv1.Operation
	testenv.Eventually(t, "the operation is listed", func() bool {
		listed = r.ask("GET_OPERATIONS", "").GetGetOperations().GetOperations()
		return len(listed) == 1
	})
	require.Equal(t, mesosv1.Offer_Operation_RESERVE, listed[0].GetInfo().GetType())
	require.Equal(t, "op-1", listed[0].GetLatestStatus().GetOperationId().GetValue())
}

// mesos-go sends its default Accept header and then the one that it means.
func TestAgentAPI_LastAcceptHeaderCounts(t *testing.T) {
	t.Parallel()
	r := newAgentRig(t, true, command("t-1", "exec sleep 1000"))
	body := `{"type":"LAUNCH_NESTED_CONTAINER_SESSION","launch_nested_container_session":{` + r.nested("a") + `,"command":{"value":"true"}}}`
	request := httptest.NewRequest("POST", "/api/v1", strings.NewReader(body))
	request.Header = http.Header{"Content-Type": {"application/json"}, "Accept": {"application/x-protobuf", "application/recordio"},
		"Message-Accept": {"application/json"}}
	w := httptest.NewRecorder()
	r.slave.Handler().ServeHTTP(w, request)
	require.Equal(t, "application/recordio", w.Header().Get("Content-Type"), w.Body.String())
	require.Equal(t, "application/json", w.Header().Get("Message-Content-Type"))
}

func TestMesosCompat_JSONP(t *testing.T) {
	t.Parallel()
	for _, compat := range []bool{false, true} {
		network := memtransport.New()
		m := newMaster(t, network, "master:5050", 1)
		s := startSlave(t, Config{WorkDir: workDir(t), Masters: []string{"master:5050"}, Network: network, Isolators: []string{"process"},
			Leave: true, MesosCompat: compat})
		<-s.Ready()
		m.send(launch(command("t-1", "exec sleep 1000")))
		m.state("t-1", offer.Running)
		for path, want := range map[string]string{"/slave(1)/state?": `"directory":"/frameworks/f-1/tasks/t-1"`,
			"/files/browse?path=/frameworks/f-1/tasks/t-1&": "stdout", "/files/read?path=/frameworks/f-1/tasks/t-1/stdout&": `"offset":0`} {
			w := httptest.NewRecorder()
			s.Handler().ServeHTTP(w, httptest.NewRequest("GET", path+"jsonp=show", nil))
			require.Contains(t, w.Body.String(), want)
			require.Equal(t, compat, strings.HasPrefix(w.Body.String(), "show(") && strings.HasSuffix(w.Body.String(), ");"), path)
		}
		s.stop()
	}
}
