//! QR codes as SVG paths.

use std::fmt::{self, Write as _};

use qrcodegen::{QrCode, QrCodeEcc};

/// Width in modules of the light border that scanners need around a QR code.
const QUIET_ZONE: i32 = 4;

/// QR code for an SVG image with a light background. `Debug` hides the path, because it may encode
/// a secret.
pub struct QrCodeImage {
    /// Width and height of the image in modules, including the quiet zone.
    pub size: i32,
    /// SVG path data (the attribute `d`) whose filled area is the dark modules.
    pub path: String,
}

impl QrCodeImage {
    /// Encodes a text. Returns `None` if it is too long for a QR code.
    pub fn encode(text: &str) -> Option<Self> {
        let code = QrCode::encode_text(text, QrCodeEcc::Medium).ok()?;
        let mut path = String::new();
        for y in 0..code.size() {
            let mut x = 0;
            while x < code.size() {
                // Each horizontal run of dark modules becomes one rectangle.
                let run = (x..code.size()).take_while(|x| code.get_module(*x, y));
                let width = run.count() as i32;
                if width > 0 {
                    let (left, top) = (x + QUIET_ZONE, y + QUIET_ZONE);
                    write!(path, "M{left} {top}h{width}v1h-{width}z")
                        .expect("a string accepts every write");
                }
                // The module after the run is light, so skip it too.
                x += width + 1;
            }
        }
        let size = code.size() + 2 * QUIET_ZONE;
        Some(Self { size, path })
    }
}

impl fmt::Debug for QrCodeImage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("QrCodeImage")
            .field("size", &self.size)
            .finish_non_exhaustive()
    }
}
