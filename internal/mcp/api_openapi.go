package mcp

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/app/token"
)

// OpenAPI returns the OpenAPI document of the HTTP API, with every tool.
func OpenAPI(version string) []byte { return openAPI(version, append(tools(), filesTool())) }

func openAPI(version string, offered []tool) []byte {
	paths := object{
		eventsPath:                 object{"get": eventsOperation()},
		filesPath:                  object{"post": uploadOperation()},
		filesPath + "/{messageId}": object{"get": downloadOperation()},
		openAPIPath:                object{"get": operation("openapi", "This document.", content("application/json", object{"type": "object"}))},
	}
	for _, t := range offered {
		paths[toolsPath+t.name] = object{"post": toolOperation(t)}
	}
	text, _ := json.MarshalIndent(object{ // maps of strings and numbers always encode
		"openapi": "3.1.0",
		"info": object{
			"title": "ace", "version": version,
			"description": `The local HTTP API of one ACE identity. Each result lists in "untrusted" the members that other parties wrote.`,
		},
		"servers":  []object{{"url": "http://" + DefaultAPIAddress}},
		"security": []object{{"token": []string{}}},
		"paths":    paths,
		"components": object{
			"securitySchemes": object{"token": object{"type": "http", "scheme": "bearer", "description": "From ace token create."}},
			"schemas":         resultSchemas(),
		},
	}, "", "  ")
	return text
}

func operation(id, about string, success object) object {
	return object{"operationId": id, "description": about, "responses": object{
		"200":     object{"description": "The result.", "content": success},
		"default": object{"description": "The error.", "content": content("application/json", reference("Failure"))},
	}}
}

func content(mediaType string, schema object) object {
	return object{mediaType: object{"schema": schema}}
}

func reference(name string) object { return object{"$ref": "#/components/schemas/" + name} }

func scopeSentence(s token.Scope) string { return " Needs the scope " + string(s) + "." }

func toolOperation(t tool) object {
	about := addSentences(t.about, t.details)
	for _, a := range t.actions {
		if len(t.actions) > 1 {
			about += "\n- " + a.name + ": " + a.about + "."
		}
		about += scopeSentence(a.scope)
	}
	parameters := slices.Clone(t.parametersFor(t.actions))
	for i, p := range parameters {
		if p.name == "maxBytes" {
			parameters[i].about = "Size of the result; by default it has no limit."
		}
	}
	result, ok := map[string]string{"ace_identity": "Identity", "ace_send": "Outgoing", "ace_ask": "Question", "ace_inbox": "Inbox", "ace_outbox": "Outbox"}[t.name]
	if !ok {
		result = "Result"
	}
	o := operation(t.name, about, content("application/json", reference(result)))
	o["requestBody"] = object{"required": true, "content": content("application/json", withOpenDocuments(schemaOf(parameters)))}
	return o
}

// withOpenDocuments states that a document may have any members. That is the default,
// but generators take an object without properties for an empty one.
func withOpenDocuments(schema object) object {
	for _, p := range schema["properties"].(object) {
		if p := p.(object); p["type"] == "object" {
			p["additionalProperties"] = true
		}
	}
	return schema
}

func binaryContent() object {
	return content("application/octet-stream", object{"type": "string", "format": "binary"})
}

func queryParameters(parameters []parameter) (list []object) {
	for _, p := range parameters {
		list = append(list, object{"name": p.name, "in": "query", "required": p.required, "description": p.description(), "schema": p.schema()})
	}
	return list
}

func uploadOperation() object {
	o := operation("upload", "Send the body as a file."+scopeSentence(token.Send), content("application/json", reference("Outgoing")))
	o["parameters"], o["requestBody"] = queryParameters(uploadParameters()), object{"required": true, "content": binaryContent()}
	o["responses"].(object)["202"] = object{"description": "A part is stored. Continue at offset, as after the status 409.", "content": content("application/json", reference("Part"))}
	return o
}

func downloadOperation() object {
	o := operation("download", "Get the content of a received file. A response that is shorter than its Content-Length is not valid."+scopeSentence(token.Read), binaryContent())
	parameters := queryParameters(downloadParameters())
	parameters[0]["in"], o["parameters"] = "path", parameters
	return o
}

func eventsOperation() object {
	o := operation("events", "Server-sent events; the data of each is an Event. Without Last-Event-ID, the stream starts with the "+
		"unhandled messages and undecided contact requests."+scopeSentence(token.Read), content("text/event-stream", reference("Event")))
	o["parameters"] = []object{{"name": "Last-Event-ID", "in": "header", "description": "Resume after this event; 0 for all stored events.", "schema": object{"type": "string"}}}
	return o
}

// record returns the schema of an object that may gain members. Each word of members is
// NAME:TYPE. A name that ends in "?" may be absent, and a type that does may be null.
// more has members that may be absent.
func record(members string, more object) object {
	properties, needed := object{}, []string{}
	for word := range strings.FieldsSeq(members) {
		name, kind, _ := strings.Cut(word, ":")
		name, optional := strings.CutSuffix(name, "?")
		kind, nullable := strings.CutSuffix(kind, "?")
		schema := object{"type": kind}
		switch kind {
		case "object":
			schema["additionalProperties"] = true
		case "strings":
			schema = arrayOf(object{"type": "string"})
		}
		properties[name] = schema
		if nullable {
			schema["type"] = []any{schema["type"], "null"}
		}
		if !optional {
			needed = append(needed, name)
		}
	}
	maps.Copy(properties, more)
	return object{"type": "object", "properties": properties, "required": needed, "additionalProperties": true}
}

func arrayOf(items object) object { return object{"type": "array", "items": items} }

func orNull(schema object) object { return object{"anyOf": []object{schema, {"type": "null"}}} }

// resultSchemas describes the members of results that programs use most. A test compares
// them with real results.
func resultSchemas() object {
	const (
		common   = "untrusted:strings unread?:integer? relayState?:string timedOut?:boolean "
		names    = "name:string? handle:string? displayName?:string? "
		warnings = "agentWarning?:string keyWarning?:string numberWarning?:string deadlineWarning?:string writtenBy?:object"
		outgoing = names + "messageId:string to:string type:string threadId:string? inReplyTo:string? status:string state:string attempts:integer " +
			"queuedAt:integer nextAttemptAt:integer? reason:string? lastError:string? remoteCode:string? secret?:string validUntil?:integer " +
			"room?:string roomId?:string postId?:string members?:object mentions?:object visibleTo?:string causes?:strings advice?:string "
	)
	failure := record("code:string message:string hint:string retryable:boolean reason?:string retryAfterSeconds?:integer", nil)
	kinds := []store.NewsKind{
		readyEvent, errorEvent, store.NewsReceived, store.NewsHeld, store.NewsApproved, store.NewsDenied, store.NewsDelivered, store.NewsRejected,
		store.NewsExpired, store.NewsAbandoned, store.NewsRequested, store.NewsAccepted, store.NewsDeclined, store.NewsUnanswered, store.NewsEnded,
	}
	event := record("event:string id:string? untrusted:strings at?:integer peer?:string name?:string? handle?:string? messageId?:string? postId?:string code?:string? reason?:string? resumed?:boolean",
		object{"message": orNull(reference("Message")), "request": orNull(record("profile:string note:string expiresAt:integer", nil)), "error": failure})
	event["properties"].(object)["event"].(object)["examples"] = kinds
	failed := record("untrusted:strings", object{"error": failure, "offset": object{"type": "integer"}})
	failed["required"] = []string{"error", "untrusted"}
	return object{
		"Result":  record(common, nil),
		"Failure": failed,
		"Part":    record(common+"uploadId:string offset:integer size:integer", nil),
		"Event":   event,
		"Identity": record(common+"aceId:string agent?:string? handle:string? relay:string contact:string pendingMessages:integer awaitingApproval:integer contactRequests:integer keyExpiresAt:integer? only?:object",
			object{"agents": arrayOf(record("name:string running:boolean", nil))}),
		"Outgoing": record(common+outgoing+"acked?:boolean "+warnings, nil),
		"Message": record(names+"messageId:string direction:string type:string threadId:string? inReplyTo:string? body:object? "+
			"room?:string roomId?:string postId?:string writtenAt?:integer validUntil?:integer expired?:boolean ageWarning?:string members?:object "+
			"from?:string fromAgent?:string? writtenBy?:object sentAt?:integer receivedAt?:integer read?:boolean to?:string queuedAt?:integer state?:string", nil),
		"Question": record(common+outgoing+"next?:string meanwhile?:strings "+warnings, object{"answer": orNull(reference("Message"))}),
		"Inbox":    record(common+"cursor?:string? acked?:integer text?:string? nextOffset?:integer? url?:string", object{"messages": arrayOf(reference("Message"))}),
		"Outbox":   record(common+"cursor?:string? relayed?:integer", object{"messages": arrayOf(record(outgoing+"body:object?", nil))}),
	}
}
