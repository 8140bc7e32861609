package raft

import (
	"encoding/json"
	"net/http"
	"os"
	"strings"
	"testing"
)

func step(t *testing.T, body string) (found map[string]any) {
	t.Helper()
	response, err := http.Post(os.Getenv("CHAOS_CONTROL")+"/steps", "application/json", strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if json.NewDecoder(response.Body).Decode(&found) != nil || response.StatusCode != http.StatusOK {
		t.Fatal(response.Status, found["error"])
	}
	return found
}

func TestADeposedLeaderServesNoReads(t *testing.T) {
	step(t, `{"send": {"op": "put", "key": "k1", "value": "1"}}`)
	step(t, `{"await-leader": {"within": "30s", "as": "old"}}`)
	step(t, `{"cut": {"nodes": ["old"]}}`)
	step(t, `{"await-leader": {"within": "30s", "not": ["old"]}}`)
	step(t, `{"send": {"op": "put", "key": "k1", "value": "2"}}`)
	if step(t, `{"send": {"op": "get", "key": "k1", "to": "old"}}`)["value"] == "1" {
		t.Error("the deposed leader returned the old value")
	}
}
