/// The OpenAPI schemas of the login, survey, fault and probe routes, as members of a JSON object.
enum DashboardSchemas {
    static let text = """
        "Login": {"type": "object", "properties": {"token": {"type": "string"}, "admin": {"type": "boolean"},
            "scopes": {"type": "array", "items": {"type": "object"}}}},
        "LoginRequest": {"type": "object", "required": ["token"], "properties": {"token": {"type": "string"}}},
        "LoginLinkRequest": {"type": "object", "properties": {"next": {"type": "string", "description": "the page to open; default /"}}},
        "LoginLink": {"type": "object", "properties": {"path": {"type": "string"}, "expires_in_s": {"type": "integer"}}},
        "Health": {"type": "string", "enum": ["ok", "degraded", "no_leader", "unavailable", "unknown"]},
        "Cluster": {"type": "object", "properties": {"cluster": {"type": "string"}, "version": {"type": "string"},
            "node": {"type": "integer"}, "catalog_index": {"type": "integer"},
            "regions": {"type": "array", "items": {"type": "object", "properties": {"name": {"type": "string"},
                "title": {"type": ["string", "null"]}, "latitude": {"type": ["number", "null"]},
                "longitude": {"type": ["number", "null"]}}}},
            "pairs": {"type": "array", "items": {"type": "object"}, "description": "as in /v1/regions"},
            "nodes": {"type": "array", "items": {"type": "object", "properties": {"id": {"type": "integer"}, "name": {"type": "string"},
                "region": {"type": "string"}, "gossip": {"type": "string"}, "reachable": {"type": "boolean"},
                "state": {"type": ["string", "null"]}, "membership": {"type": "string"}, "version": {"type": ["string", "null"]},
                "rtt_ms": {"type": ["number", "null"]}, "disk_bytes": {"type": ["integer", "null"]},
                "free_bytes": {"type": ["integer", "null"]}, "http": {"type": ["string", "null"]},
                "https": {"type": ["string", "null"]}, "leads": {"type": "integer"}}}},
            "catalog": {"type": "object", "properties": {"health": {"$ref": "#/components/schemas/Health"},
                "leader": {"type": ["integer", "null"]}, "voters": {"type": "array", "items": {"type": "integer"}}}},
            "storage": {"type": "object", "properties": {"volumes": {"type": "integer"}, "nfs": {"type": "integer"},
                "bytes": {"type": "integer"}}},
            "problems": {"type": "array", "items": {"type": "object", "properties": {
                "severity": {"type": "string", "enum": ["critical", "warning"]}, "message": {"type": "string"}, "hint": {"type": "string"},
                "node": {"type": ["integer", "null"]}, "filesystem": {"type": ["string", "null"]}}}},
            "faults": {"type": ["array", "null"], "items": {"$ref": "#/components/schemas/Fault"}}}},
        "Usage": {"type": "object", "properties": {"filesystems": {"type": "array", "items": {"type": "object", "properties": {
            "id": {"type": "string"}, "bytes": {"type": ["integer", "null"]}, "files": {"type": ["integer", "null"]},
            "health": {"$ref": "#/components/schemas/Health"}, "leader": {"type": ["integer", "null"]},
            "version": {"type": ["integer", "null"]}, "outage": {"$ref": "#/components/schemas/Outage"},
            "replicas": {"type": "array", "items": {"type": "object", "properties": {"node": {"type": "integer"},
                "region": {"type": "string"}, "voter": {"type": "boolean"}, "reachable": {"type": "boolean"},
                "version": {"type": ["integer", "null"]}}}}}}}}},
        "Fault": {"type": "object", "required": ["kind", "regions"], "properties": {
            "kind": {"type": "string", "enum": ["isolate", "partition", "slow", "kill"]},
            "regions": {"type": "array", "items": {"type": "string"}}, "rtt_ms": {"type": "number"}}},
        "ProbeRequest": {"type": "object", "required": ["filesystem"], "properties": {"filesystem": {"type": "string"},
            "local": {"type": "boolean", "description": "probe from this node only"}}},
        "ProbeOutcome": {"type": "object", "properties": {"ms": {"type": ["number", "null"]}, "error": {"type": ["string", "null"]}}},
        "Probe": {"type": "object", "properties": {"samples": {"type": "array", "items": {"type": "object", "properties": {
            "region": {"type": "string"}, "node": {"type": ["integer", "null"]}, "read": {"$ref": "#/components/schemas/ProbeOutcome"},
            "write": {"$ref": "#/components/schemas/ProbeOutcome"}}}}}}
        """
}
