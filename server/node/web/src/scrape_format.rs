//! The form in which a scraper wants the metrics: OpenMetrics or Prometheus' older text format, plain or by gzip.

use std::io::{self, Write as _};

use flate2::Compression;
use flate2::write::GzEncoder;
use hyper::HeaderMap;
use hyper::header::{
    ACCEPT, ACCEPT_ENCODING, CONTENT_ENCODING, CONTENT_TYPE, HeaderName, HeaderValue, VARY,
};

const OPENMETRICS: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";
const TEXT_FORMAT: &str = "text/plain; version=0.0.4; charset=utf-8";

/// What a request asks for. One without a preference gets plain OpenMetrics.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct ScrapeFormat {
    is_text_format: bool,
    is_gzip: bool,
}

impl ScrapeFormat {
    pub(crate) fn of(request: &HeaderMap) -> Self {
        let accepted = |name: &str| quality(request, ACCEPT, name);
        let text_format = accepted("text/plain").or(accepted("text/*"));
        Self {
            is_text_format: text_format.unwrap_or(0.0)
                > accepted("application/openmetrics-text").unwrap_or(0.0),
            is_gzip: quality(request, ACCEPT_ENCODING, "gzip").unwrap_or(0.0) > 0.0,
        }
    }

    /// The body for this OpenMetrics text.
    pub(crate) fn encode(self, mut page: String) -> io::Result<Vec<u8>> {
        if self.is_text_format {
            page = to_text_format(&page);
        }
        if !self.is_gzip {
            return Ok(page.into_bytes());
        }
        let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
        encoder.write_all(page.as_bytes())?;
        encoder.finish()
    }

    /// Says in a response's headers what its body is.
    pub(crate) fn describe(self, response: &mut HeaderMap) {
        let content_type = if self.is_text_format {
            TEXT_FORMAT
        } else {
            OPENMETRICS
        };
        response.insert(CONTENT_TYPE, HeaderValue::from_static(content_type));
        response.insert(VARY, HeaderValue::from_static("Accept, Accept-Encoding"));
        if self.is_gzip {
            response.insert(CONTENT_ENCODING, HeaderValue::from_static("gzip"));
        }
    }
}

/// The highest weight with which a header such as `a;version=1;q=0.5, b` names `wanted`.
fn quality(headers: &HeaderMap, header: HeaderName, wanted: &str) -> Option<f32> {
    let values = headers
        .get_all(header)
        .iter()
        .filter_map(|value| value.to_str().ok());
    let weights = values
        .flat_map(|value| value.split(','))
        .filter_map(|choice| {
            let mut parts = choice.split(';').map(str::trim);
            parts
                .next()
                .filter(|name| name.eq_ignore_ascii_case(wanted))?;
            Some(
                parts
                    .find_map(|part| part.strip_prefix("q=")?.parse().ok())
                    .unwrap_or(1.0),
            )
        });
    weights.reduce(f32::max)
}

/// The samples are the same in both formats. The older one names a family exactly as its samples, lacks the types `info`
/// and `unknown`, and has no end mark.
fn to_text_format(page: &str) -> String {
    let mut text = String::with_capacity(page.len());
    // A family's help comes before its type, on which its name depends.
    let mut help = None;
    for line in page.split_terminator('\n') {
        let comment = |kind: &str| line.strip_prefix(kind)?.split_once(' ');
        if let Some((_, said)) = comment("# HELP ") {
            help = Some(said);
        } else if let Some((name, kind)) = comment("# TYPE ") {
            let (suffix, kind) = match kind {
                "counter" => ("_total", kind),
                "info" => ("_info", "gauge"),
                "unknown" => ("", "untyped"),
                _ => ("", kind),
            };
            if let Some(help) = help.take() {
                text.extend(["# HELP ", name, suffix, " ", help, "\n"]);
            }
            text.extend(["# TYPE ", name, suffix, " ", kind, "\n"]);
        } else if !line.starts_with('#') {
            text.extend([line, "\n"]);
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_format_with_the_higher_weight_is_chosen() {
        let prometheus = "application/openmetrics-text;version=1.0.0;q=0.5,text/plain;version=0.0.4;q=0.2,*/*;q=0.1";
        for (accept, encodings, is_text_format, is_gzip) in [
            ("*/*", "identity", false, false),
            (prometheus, "gzip", false, true),
            ("text/plain;version=0.0.4", "br, GZIP;q=0.3", true, true),
            (
                "application/openmetrics-text; q=0.1, text/*",
                "gzip;q=0",
                true,
                false,
            ),
        ] {
            let headers = [(ACCEPT, accept), (ACCEPT_ENCODING, encodings)];
            let headers = HeaderMap::from_iter(
                headers.map(|(name, value)| (name, HeaderValue::from_static(value))),
            );
            assert_eq!(
                ScrapeFormat::of(&headers),
                ScrapeFormat {
                    is_text_format,
                    is_gzip
                },
                "{accept}"
            );
        }
    }

    #[test]
    fn families_are_named_as_their_samples() {
        let page = "# HELP a A.\n# TYPE a counter\na_total 1\n# HELP b B.\n# TYPE b info\nb_info{v=\"# x\"} 1\n\
                    # HELP c C.\n# TYPE c unknown\nc 2\n# EOF\n";
        let expected = "# HELP a_total A.\n# TYPE a_total counter\na_total 1\n# HELP b_info B.\n# TYPE b_info gauge\n\
                        b_info{v=\"# x\"} 1\n# HELP c C.\n# TYPE c untyped\nc 2\n";
        assert_eq!(to_text_format(page), expected);
    }
}
