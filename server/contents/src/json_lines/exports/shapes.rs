//! The fields by which the export of each tool is recognised.

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Tool {
    Kaf,
    Kcat,
    /// Also Kafka UI, whose saved messages have the same fields.
    Kafkactl,
    RedpandaConsole,
    Akhq,
    Kafdrop,
    Lambda,
    ConfluentConsole,
    Rpk,
    RestProxy,
}

/// Names are separated by spaces.
pub(super) struct Shape {
    pub(super) tool: Tool,
    pub(super) name: &'static str,
    /// The fields that every record has. There are enough of them that no typo in our own format gives them all.
    pub(super) required: &'static str,
    pub(super) optional: &'static str,
}

const KAFKACTL: Shape = Shape {
    tool: Tool::Kafkactl,
    name: "kafkactl or Kafka UI",
    required: "Partition Offset Value",
    optional: "Key Headers Timestamp keySchema keySchemaId valueSchema valueSchemaId",
};

/// A record in the `records` of a Lambda event.
pub(super) const LAMBDA: Shape = Shape {
    tool: Tool::Lambda,
    name: "AWS Lambda",
    required: "",
    optional: "topic partition offset timestamp timestampType key value headers \
               eventSource eventSourceArn eventSourceKey bootstrapServers",
};

/// A record in the `records` of a request to Confluent's REST proxy.
pub(super) const REST_PROXY: Shape = Shape {
    tool: Tool::RestProxy,
    name: "the REST proxy",
    required: "value",
    optional: "key partition",
};

pub(super) const RPK: Shape = Shape {
    tool: Tool::Rpk,
    name: "rpk",
    required: "topic partition offset timestamp",
    optional: "key headers",
};

/// The first shape whose required fields a record has is its shape.
pub(super) const SHAPES: &[Shape] = &[
    Shape {
        tool: Tool::Kaf,
        name: "kaf",
        required: "partition offset timestamp payload",
        optional: "topic key headers",
    },
    Shape {
        tool: Tool::Kcat,
        name: "kcat",
        required: "topic partition offset payload",
        optional: "tstype ts broker key headers key_schema_id value_schema_id",
    },
    KAFKACTL,
    // Kafka UI can leave out the value of a tombstone.
    Shape {
        required: "Partition Offset Timestamp",
        ..KAFKACTL
    },
    Shape {
        tool: Tool::RedpandaConsole,
        name: "Redpanda Console",
        required: "partitionID offset value",
        optional: "timestamp compression isTransactional key headers",
    },
    Shape {
        tool: Tool::Akhq,
        name: "AKHQ",
        required: "partition offset valueSchemaId",
        optional: "timestamp key value headers keySchemaId",
    },
    Shape {
        tool: Tool::Kafdrop,
        name: "Kafdrop",
        required: "partition offset message",
        optional: "timestamp key headers headersFormatted",
    },
    // EventBridge Pipes.
    Shape {
        required: "eventSource partition offset",
        ..LAMBDA
    },
    Shape {
        tool: Tool::ConfluentConsole,
        name: "Confluent's console",
        required: "partition offset timestampType value",
        optional: "topic timestamp key headers exceededFields __confluent_index",
    },
];

/// Each set of fields that marks a saved record, whatever else the record has.
pub(crate) fn signatures() -> impl Iterator<Item = &'static str> {
    let of_tools = SHAPES.iter().map(|shape| shape.required);
    of_tools.chain([RPK.required, "partition offset value"])
}

impl Shape {
    pub(super) fn knows(&self, field: &str) -> bool {
        let mut known = self.required.split(' ').chain(self.optional.split(' '));
        known.any(|it| it == field)
    }
}
